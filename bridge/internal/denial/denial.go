// Package denial tells the connection errors that a retry cannot fix, such as a wrong password, from
// those of an outage.
package denial

import (
	"crypto/tls"
	"errors"
)

type denied struct{ error }

func (d denied) Unwrap() error { return d.error }

// Mark returns an error with the text of err, for which Is reports true.
func Mark(err error) error { return denied{err} }

// Is reports whether the server or the client has rejected the other.
func Is(err error) bool {
	_, marked := errors.AsType[denied](err)
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	_, notTLS := errors.AsType[tls.RecordHeaderError](err)
	return marked || untrusted || notTLS
}
