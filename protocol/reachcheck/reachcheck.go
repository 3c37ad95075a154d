// Package reachcheck defines the request with which a control plane or gdn doctor tests whether a
// name reaches a node. It looks like an HTTP-01 validation, so that it takes the same path.
//
// The same token identifies a node among a zone's name servers: a TXT query in class CHAOS for the
// name Token.ZONE gets the Response for the zone's apex.
package reachcheck

import (
	"crypto/sha256"
	"encoding/hex"
)

// Token is the last segment of the request's path, below /.well-known/acme-challenge/.
const Token = "guardyn-check"

// Path is the path of the request.
const Path = "/.well-known/acme-challenge/" + Token

// DoctorAgent is the User-Agent header of all requests from gdn doctor.
const DoctorAgent = "Mozilla/5.0 (compatible; gdn-doctor)"

// Response returns the body with which a node responds. The zone's ID distinguishes installations.
func Response(zoneID, host string) string {
	sum := sha256.Sum256([]byte("guardyn-check-v1\n" + zoneID + "\n" + host))
	return hex.EncodeToString(sum[:])
}
