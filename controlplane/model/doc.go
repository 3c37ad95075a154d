// Package model defines the rows, errors and principals that the parts of the control plane share.
package model
