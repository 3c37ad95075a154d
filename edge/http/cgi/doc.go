// Package cgi speaks to scripts: CGI variables for functions and PHP, and the FastCGI protocol.
package cgi
