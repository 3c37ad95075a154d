package issuer

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/controlplane/certstate"
)

// eachStuckOrder runs f for each way in which the CA can fail to finish the order with the given ID.
func eachStuckOrder(t *testing.T, id int, f func(*testing.T, *world)) {
	reply := func(status int, retryAfter, body string) func(http.ResponseWriter) {
		return func(w http.ResponseWriter) {
			w.Header().Set("Retry-After", retryAfter)
			w.WriteHeader(status)
			fmt.Fprint(w, body)
		}
	}
	const processing = `{"status":"processing"}`
	for name, c := range map[string]struct {
		from    string
		respond func(http.ResponseWriter)
	}{
		"processing":           {"finalize", reply(200, "", processing)},
		"processing for a day": {"finalize", reply(200, "86400", processing)},
		"validation pending":   {"challenge", reply(200, "", `{"status":"pending"}`)},
		"500":                  {"authz", reply(500, "", "")},
		"503":                  {"finalize", reply(503, "86400", "")},
		"no certificate":       {"certificate", reply(500, "", "")},
		"no response":          {"finalize", func(w http.ResponseWriter) { w.Header().Set("Hang", "1") }},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				stuck := false
				w.do(func() {
					w.fault = func(o *simOrder, step string, out http.ResponseWriter) bool {
						if o.id != id || step == "new" || step == "authz" && c.from == "challenge" {
							return false
						}
						if stuck = stuck || step == c.from; stuck {
							c.respond(out)
						}
						return stuck
					}
				})
				f(t, w)
			})
		})
	}
}

func TestStuckOrderIsReplaced(t *testing.T) {
	eachStuckOrder(t, 0, func(t *testing.T, w *world) {
		names := w.add(1)
		w.point(names...)
		for range 2 {
			w.pass(80 * time.Second)
			other := w.add(1)
			w.point(other...)
			w.pass(2 * validation)
			w.wantValid(other...)
			w.restart()
		}
		w.pass(90 * time.Second)
		w.wantValid(names...)
	})
}

func TestStuckRenewalIsReplacedBeforeExpiry(t *testing.T) {
	eachStuckOrder(t, 1, func(t *testing.T, w *world) {
		w.do(func() { w.lifetime = 2 * time.Minute })
		names := w.add(1)
		w.point(names...)
		w.pass(2 * validation)
		w.pass(time.Until(w.host(names[0]).Issued.NotAfter) - time.Second)
		w.wantValid(names...)
	})
}

func TestRequestReplacesStuckOrder(t *testing.T) {
	eachStuckOrder(t, 0, func(t *testing.T, w *world) {
		names := w.add(1)
		w.point(names...)
		w.pass(15 * time.Second)
		w.renew(names[0])
		w.pass(2 * validation)
		w.wantValid(names...)
	})
}

func TestSlowCAGetsMoreTime(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.do(func() {
			w.fault = func(o *simOrder, step string, out http.ResponseWriter) bool {
				slow := step == "order" && o.state() == "valid" && time.Since(o.validationAt) < 10*time.Minute
				if slow {
					fmt.Fprint(out, `{"status":"processing"}`)
				}
				return slow
			}
		})
		names := w.add(1)
		w.point(names...)
		w.pass(25 * time.Minute)
		if w.wantValid(names...); w.placed() != 3 {
			t.Errorf("%d orders, want 3", w.placed())
		}
	})
}

// The previous release stored no age for an order, and no result of a check.
func TestStateOfThePreviousRelease(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		w.stop()
		names, at := w.add(2), func(d time.Duration) string { return string(must(json.Marshal(time.Now().Add(d)))) }
		w.point(names...)
		const retry = `"retry":{"error":"e","code":"CODE","directory":"https://ca.test/directory/0","challenge":"http-01",`
		w.rows[w.declared[0].Key] = []byte(`{` + strings.Replace(retry, "CODE", "unauthorized", 1) + `"rejected":6,"at":` + at(day) + `},"rejections":[` + at(0) + `]}`)
		w.rows[w.declared[1].Key] = []byte(`{` + strings.Replace(retry, "CODE", "waiting", 1) + `"not_before":` + at(day) + `},` +
			`"order":{"url":"https://ca.test/order/0","account":"https://ca.test/account/0","recipient":"` + w.cfg.Recipient + `"}}`)
		w.orders = []*simOrder{{authz: "valid"}}
		w.fault = func(o *simOrder, _ string, out http.ResponseWriter) bool {
			if o.id == 0 {
				fmt.Fprint(out, `{"status":"processing"}`)
			}
			return o.id == 0
		}
		w.restart()
		w.pass(2 * validation)
		w.wantValid(names[0])
		w.pass(certstate.OrderPatience)
		w.wantValid(names[1])
	})
}
