// Package impact judges a change of a bridge: which sessions it can affect, whether it silences a
// route, and which of those findings an operator has accepted.
package impact
