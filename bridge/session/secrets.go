package session

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"

	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/internal/text/certfile"
	"github.com/guardyn-edge/guardyn/internal/text/newline"
	"github.com/guardyn-edge/guardyn/internal/text/strictyaml"
	"github.com/guardyn-edge/guardyn/internal/text/textfile"
)

// MaxSecretBytes is the maximum size of a credentials or certificate file.
const MaxSecretBytes = 1 << 20

// Secrets is the base directory for relative paths in a document. An empty value means the working
// directory.
type Secrets string

// Path resolves f against the secrets directory.
func (s Secrets) Path(f document.File) string {
	if p := string(f); filepath.IsAbs(p) {
		return p
	}
	return filepath.Join(string(s), string(f))
}

func (s Secrets) pool(f document.File) (*x509.CertPool, error) {
	data, err := textfile.ReadRawFile(s.Path(f), MaxSecretBytes)
	if err != nil {
		return nil, err
	}
	pool, err := certfile.Pool(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", s.Path(f), err)
	}
	return pool, nil
}

// Credentials authenticate a session to its server, or clients to a listening session.
type Credentials struct {
	Username string `json:"username"`
	Password string `json:"password"`
	Token    string `json:"token"` // HTTP bearer token or NATS token
	// File is the path of a NATS credentials file (a JWT and its seed). If it is set, the other
	// fields are empty.
	File string `json:"-"`
	// NKeySeed is a NATS NKey seed. If it is set, the other fields are empty.
	NKeySeed string `json:"-"`
}

// IsZero reports whether c is empty.
func (c Credentials) IsZero() bool { return c == Credentials{} }

// natsMark begins a NATS credentials file.
var natsMark = []byte("-----BEGIN NATS USER JWT-----")

// nkeySeed matches an NKey seed on a line of its own, which no YAML credentials file contains.
var nkeySeed = regexp.MustCompile(`(?m)^(S[A-Z2-7]{57})\s*$`)

// Credentials loads a session's credentials, or returns the zero value if it has none. Errors
// include the file's path but never its contents.
func (s Secrets) Credentials(session document.Session) (Credentials, error) {
	var c Credentials
	if session.Credentials == "" {
		return c, nil
	}
	path := s.Path(session.Credentials)
	data, err := textfile.ReadFile(path, MaxSecretBytes)
	if err != nil {
		return c, fmt.Errorf("credentials: %w", err)
	}
	if err := textfile.Check(data); err != nil {
		return c, fmt.Errorf("credentials: %s: %w", path, err)
	}
	data = newline.ToLF(data)
	if hasJWT, seed := bytes.Contains(data, natsMark), nkeySeed.FindSubmatch(data); hasJWT || seed != nil {
		if session.Kind != document.NATS {
			return c, fmt.Errorf("credentials: %s is a NATS credentials file, but session %s is of kind %s", path, session.ID, session.Kind)
		}
		if !hasJWT {
			return Credentials{NKeySeed: string(seed[1])}, nil
		}
		return Credentials{File: path}, nil
	}
	d := strictyaml.Read(data)
	p := append(d.Problems(), d.Decode(&c)...)
	if len(p) > 0 {
		return Credentials{}, fmt.Errorf("credentials: %s, line %d: use only the fields username, password and "+
			"token, with each value in single quotes", path, p[0].Line)
	}
	switch {
	case c.IsZero():
		return c, fmt.Errorf("credentials: %s contains no username, password or token", path)
	case c.Token != "" && (c.Username != "" || c.Password != ""):
		return c, fmt.Errorf("credentials: %s has a token and a username: only one of them can be sent", path)
	case c.Token != "" && session.Kind == document.MQTT:
		return c, fmt.Errorf("credentials: %s has a token, but MQTT uses a username and password: set the token "+
			"as the password", path)
	case c.Password != "" && c.Username == "" && session.Protocol != document.MQTT5:
		return c, fmt.Errorf("credentials: %s has a password without a username", path)
	}
	return c, nil
}

// TLS loads a session's certificates and returns its TLS configuration. A listening session gets a
// server configuration, which requires client certificates if a CA is set.
func (s Secrets) TLS(session document.Session) (*tls.Config, error) {
	t := session.TLS
	c := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: t.ServerName, NextProtos: t.ALPN.Values()}
	var errs []error
	if t.CA != "" {
		pool, err := s.pool(t.CA)
		switch {
		case err != nil:
			errs = append(errs, fmt.Errorf("tls.ca: %w", err))
		case session.Listen != "":
			c.ClientCAs, c.ClientAuth = pool, tls.RequireAndVerifyClientCert
		default:
			c.RootCAs = pool
		}
	}
	if t.Certificate != "" {
		loaded, err := certfile.LoadPair(s.Path(t.Certificate), s.Path(t.Key), MaxSecretBytes)
		if err != nil {
			return c, errors.Join(append(errs, fmt.Errorf("tls.certificate: %w", err))...)
		}
		pair := loaded.TLS()
		c.Certificates = []tls.Certificate{pair}
		// Always send the certificate. By default, crypto/tls omits it if the broker does not list
		// its issuer, and the broker then reports a misleading missing certificate.
		c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	}
	return c, errors.Join(errs...)
}
