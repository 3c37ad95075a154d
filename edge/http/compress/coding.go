// Package compress applies zstd, Brotli or gzip to responses on their way to the client.
package compress

import (
	"strconv"
	"strings"

	"github.com/guardyn-edge/guardyn/edge/http/http1"
)

// Coding is a content coding (RFC 9110 §8.4.1).
type Coding uint8

// The codings, from least to most preferred.
const (
	Identity Coding = iota
	Gzip
	Brotli
	Zstd
	codingCount
)

var codingNames = [codingCount]string{"identity", "gzip", "br", "zstd"}

// String returns the name used in Content-Encoding.
func (c Coding) String() string { return codingNames[c] }

// A choice is the result of negotiation.
type choice struct {
	best     Coding
	accepted [codingCount]bool // the codings that the client names, and prefers to Identity
}

// negotiate chooses the coding with the highest weight in Accept-Encoding (RFC 9110 §12.5.3), or
// Identity if none is acceptable.
func negotiate(acceptEncoding []string) choice {
	for _, common := range commonOffers {
		if len(acceptEncoding) == 1 && acceptEncoding[0] == common.header {
			return common.choice
		}
	}
	return weigh(acceptEncoding)
}

type commonOffer struct {
	header string
	choice choice
}

// commonOffers holds the results for the headers that browsers and libraries send.
var commonOffers = func() (offers []commonOffer) {
	for _, header := range []string{"gzip, deflate, br, zstd", "gzip, deflate, br", "gzip, deflate", "gzip"} {
		offers = append(offers, commonOffer{header, weigh([]string{header})})
	}
	return offers
}()

// weigh implements negotiate for any header.
func weigh(acceptEncoding []string) (result choice) {
	var (
		weights  [codingCount]float64
		listed   [codingCount]bool
		wildcard float64
	)
	for _, line := range acceptEncoding {
		for item := range strings.SplitSeq(line, ",") {
			name, parameter, _ := strings.Cut(item, ";")
			name = strings.ToLower(http1.Trim(name))
			q := weight(parameter)
			switch name {
			case "*":
				wildcard = q
			case "x-gzip":
				name = "gzip"
			}
			for c := range codingCount {
				if name == c.String() && (!listed[c] || q < weights[c]) {
					weights[c], listed[c] = q, true
				}
			}
		}
	}
	for c := Gzip; c < codingCount; c++ {
		result.accepted[c] = weights[c] > 0 && weights[c] >= weights[Identity]
		if weights[c] > 0 && weights[c] >= weights[result.best] {
			result.best = c
		}
	}
	// A client that relies on the wildcard is most likely to understand the oldest coding.
	for _, c := range [...]Coding{Gzip, Brotli, Zstd, Identity} {
		if !listed[c] && wildcard > weights[result.best] {
			result.best = c
			break
		}
	}
	return result
}

// weight parses an optional "q=" parameter. A malformed one counts as a refusal.
func weight(parameter string) float64 {
	if parameter = http1.Trim(parameter); parameter == "" {
		return 1
	}
	name, value, _ := strings.Cut(parameter, "=")
	if q, err := strconv.ParseFloat(value, 64); err == nil && q >= 0 && q <= 1 && strings.EqualFold(name, "q") {
		return q
	}
	return 0
}
