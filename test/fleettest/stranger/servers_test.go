package stranger

import (
	"crypto/sha1"
	"encoding/base64"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/guardyn-edge/guardyn/internal/sys/wait"
)

const (
	strictService = "127.0.0.1:7001"
	laxService    = "127.0.0.1:7002"

	officeNetwork   = "127.0.4.0/24"
	officeSize      = 5 // a bake ignores harm to one or two addresses
	visitorName     = "visitor"
	visitorPassword = "correct horse"
)

// An origin serves anybody. It sends its marker even with an error, so a failure hides no leak.
type origin struct{ slow, failing atomic.Bool }

// newOrigin starts an origin, and returns its address.
func (w *world) newOrigin() string {
	address := fmt.Sprintf("127.0.0.1:%d", 8001+len(w.origins))
	o := new(origin)
	w.origins[address] = o
	return w.Serve(address, func(out http.ResponseWriter, r *http.Request) {
		if o.slow.Load() {
			wait.Sleep(r.Context(), 1500*time.Millisecond)
		}
		if o.failing.Load() {
			out.WriteHeader(http.StatusInternalServerError)
		}
		fmt.Fprint(out, resource{page{r.Host, r.URL.Path}, address}.marker())
	})
}

// startAuthentication starts the authentication services, and writes the password files.
func (w *world) startAuthentication() {
	w.Serve(laxService, func(http.ResponseWriter, *http.Request) {})
	w.Serve(strictService, func(out http.ResponseWriter, r *http.Request) {
		if _, given, _ := r.BasicAuth(); given != visitorPassword {
			out.WriteHeader(http.StatusUnauthorized)
		}
	})

	sum := sha1.Sum([]byte(visitorPassword)) // the cheapest hash that a site accepts
	hash := ":{SHA}" + base64.StdEncoding.EncodeToString(sum[:]) + "\n"
	w.dir = w.t.TempDir()
	w.writeFile(password, visitorName+hash)
	w.writeFile(twoPasswords, visitorName+hash+"guest"+hash)
}

func (w *world) writeFile(name, content string) string {
	path := filepath.Join(w.dir, name)
	w.Must(nil, os.WriteFile(path, []byte(content), 0o600))
	return path
}
