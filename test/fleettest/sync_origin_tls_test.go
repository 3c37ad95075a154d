package fleettest_test

import (
	"fmt"
	"testing"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
)

// These tests give a pool a CA or a client certificate outside its file. No request fails without them,
// as at an origin that the system roots trust too, so only the sync's own check can notice their loss.

// startSecurePool syncs a pool with an https origin, and returns a certificate for it.
func startSecurePool(t *testing.T) (repository, certificateFiles) {
	f := startUploadFleet(t)
	r := repository{fleet: f.fleet, dir: t.TempDir()}
	r.origin = r.Origin("page")
	r.writeSecurePool("1", "https")
	r.intends("sync --now -f " + r.dir)
	return r, f.first
}

func (r repository) writeSecurePool(text, scheme string) {
	r.writeWWW(text, "", fmt.Sprintf("pools: {secure: {origins: [{name: a, address: '%s', scheme: %s}]}}", r.origin, scheme))
}

const (
	setPoolTLS     = "pool tls example.com secure "
	showSecurePool = "pool show example.com secure"
)

func TestSyncNeedsConsentToDropOriginTLS(t *testing.T) {
	for field, flags := range map[string]func(certificateFiles) string{
		"ca":          func(c certificateFiles) string { return "--ca " + c.cert },
		"certificate": func(c certificateFiles) string { return "--cert " + c.cert + " --key " + c.key },
	} {
		for _, mode := range []string{"--now", "--publish"} {
			t.Run(field+mode, func(t *testing.T) {
				simulate(t, func(t *testing.T) {
					r, cert := startSecurePool(t)
					r.intends(setPoolTLS + flags(cert) + " --now")
					r.writeSecurePool("2", "https")

					_, err := r.API.Sync(t.Context(), r.request(true))
					wantCode(t, err, "consent_required")
					effect := err.(*client.Error).Effects[0]
					if effect.Code != "reverses_protection" {
						t.Fatalf("the sync is refused for %+v", effect)
					}
					accept := "--accept=" + effect.Accept
					wantText(t, r.sync(exitError, mode), accept, "pool secure", "copy the edits")
					wantText(t, r.sync(exitDiffers, mode, "--dry-run", "--detailed-exitcode"), effect.ID)
					r.matches(showSecurePool, field+":")

					r.sync(exitGood, mode, accept)
					r.matches(showSecurePool, "!tls:")
				})
			})
		}
	}
}

func TestSyncThatLosesNoOriginTLSNeedsNoConsent(t *testing.T) {
	for name, job := range map[string]func(r repository, setTLS string){
		"exported without its key, and then removed in git": func(r repository, _ string) {
			r.succeeds("export -o " + r.dir)
			wantText(r.t, r.sync(exitGood, "--now"), "No edits")
			r.matches(showSecurePool, "ca:", "certificate:")
			r.writeSecurePool("2", "https")
			r.sync(exitGood, "--now")
		},
		"removed by hand": func(r repository, _ string) {
			r.intends(setPoolTLS + "--no-ca --no-cert --now")
			r.writeSecurePool("2", "https")
			r.sync(exitGood, "--now")
		},
		"origin moved to plain HTTP": func(r repository, _ string) {
			r.writeSecurePool("2", "http")
			r.sync(exitGood, "--now")
		},
		"set again before the apply": func(r repository, setTLS string) {
			r.writeSecurePool("2", "https")
			r.sync(exitGood)
			r.succeeds(setTLS)
			r.succeeds("apply --safe")
			r.matches(showSecurePool, "ca:", "certificate:")
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				r, cert := startSecurePool(t)
				setTLS := setPoolTLS + "--ca " + cert.cert + " --cert " + cert.cert + " --key " + cert.key
				r.intends(setTLS + " --now")
				job(r, setTLS)
				r.answers("v.example.com", dns.TypeTXT, "2")
			})
		})
	}
}
