// Package rrset compiles a zone's DNS data for fast lookup. It stores names in tree order, with
// their delegations and DNAMEs, and RRsets in wire format.
package rrset
