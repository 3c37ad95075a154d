package siteverify

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
)

func TestSecretLinksAreSentOnlyOnRequest(t *testing.T) {
	links := []string{
		"/unsubscribe?token=abc123", "/orders/7/delete?sig=abcdef", "/unsubscribe/ann@example.com",
		"/confirm/da39a3ee5e6b4b0d3255bfef95601890afd80709", "/hook/0198c5a0-7c1e-4b6f-9d3a-5e2f8a41c7b9",
	}
	log := logLine("GET /assets/index-Ds7jF-d9.js", 200)
	for _, link := range links {
		log += logLine("GET "+link, 200)
	}
	for sendSecrets, skipped := range map[bool]int{false: len(links), true: 0} {
		var received sync.Map
		server := func(status int) http.HandlerFunc {
			return func(w http.ResponseWriter, r *http.Request) {
				received.Store(r.RequestURI, true)
				w.WriteHeader(status)
			}
		}
		r := verify(t, server(200), server(500), log, Options{SendSecrets: sendSecrets})
		if r.Secret != skipped || r.Skipped != skipped || r.Requests != 1+len(links)-skipped {
			t.Errorf("got %+v, want %d skipped", r, skipped)
		}
		for _, link := range links {
			if _, sent := received.Load(link); sent != sendSecrets {
				t.Errorf("%s was sent: %t, want %t", link, sent, sendSecrets)
			}
			if strings.Contains(fmt.Sprint(r.Differences[0].Examples), link) {
				t.Errorf("the report shows %s", link)
			}
		}
	}
}
