package clientconn

import (
	"crypto/tls"
	"errors"
)

// This file tells the connection errors that a retry cannot fix, such as a wrong password, from
// those of an outage.

type denied struct{ error }

func (d denied) Unwrap() error { return d.error }

// MarkDenied returns an error with the text of err, for which Is reports true.
func MarkDenied(err error) error { return denied{err} }

// IsDenied reports whether the server or the client has rejected the other.
func IsDenied(err error) bool {
	_, marked := errors.AsType[denied](err)
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	_, notTLS := errors.AsType[tls.RecordHeaderError](err)
	return marked || untrusted || notTLS
}
