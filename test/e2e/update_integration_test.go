//go:build integration

package e2e_test

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/test/support/testacme"
)

// runClient runs a program, and returns its output. It can be called from any goroutine.
func (f *fleet) runClient(succeeds bool, env []string, program string, args ...string) string {
	f.t.Helper()
	cmd := exec.CommandContext(f.t.Context(), program, args...)
	cmd.Env = append(env, "PATH="+os.Getenv("PATH"), "HOME="+f.dir)
	out, err := cmd.CombinedOutput()
	if (err == nil) != succeeds {
		f.t.Errorf("%s: %v\n%s", program, err, out)
	}
	return string(out)
}

func TestIntegrationUpdateClients(t *testing.T) {
	t.Parallel()
	f := newACMEFleet(t, "", 1, 0)
	f.gdn("record", "add", "example.com", "@", "NS", "localhost.")
	f.gdn("zone", "create", "example.net")
	f.gdn("apply", "--wait")
	server := f.nodes[0].dns
	host, port, _ := net.SplitHostPort(server)

	keyFile := f.file("ddns.key", f.gdn("tsig", "add", "example.com", "ddns", "--allow", "update"))
	nsupdate := func(succeeds bool, script string, flags ...string) string {
		file := f.file("script", fmt.Sprintf("server %s %s\n%s\nsend\n", host, port, script))
		return f.runClient(succeeds, nil, "nsupdate", append(flags, "-k", keyFile, file)...)
	}
	// The response does not wait for the update's change.
	awaitChange := func() (id string) {
		changes := strings.Split(f.gdn("change", "list", "--limit", "1"), "\n")
		id = strings.Fields(changes[1])[0]
		f.gdn("change", "wait", id)
		return id
	}
	const claim = "prereq nxdomain host.example.com\nupdate add host.example.com 60 TXT mine"
	nsupdate(true, claim)
	if got := f.txt("host.example.com."); !slices.Equal(got, []string{"mine"}) {
		t.Errorf("the node serves %q", got)
	}
	awaitChange()
	f.wantOutput(f.gdn("record", "list", "example.com"), "ddns")
	f.wantOutput(nsupdate(false, claim, "-v"), "YXDOMAIN")

	// Neither a rollback nor an undo locks the client out.
	replace := func(text string) {
		t.Helper()
		nsupdate(true, "update delete host.example.com TXT\nupdate add host.example.com 60 TXT "+text)
	}
	wantServed := func(text string) {
		t.Helper()
		if got := f.txt("host.example.com."); !slices.Equal(got, []string{text}) {
			t.Errorf("the node serves %q, want %q", got, text)
		}
	}
	f.gdn("record", "add", "example.com", "mistake", "TXT", "wrong", "--publish", "--wait")
	replace("second")
	awaitChange()
	f.wantOutput(f.gdn("rollback", "--safe"), "keeping the records of dynamic updates")
	wantServed("second")
	replace("third")
	wantServed("third")
	f.gdn("undo", awaitChange())
	wantServed("second")
	replace("fourth")
	wantServed("fourth")
	awaitChange()
	f.gdn("discard", "example.com") // the rolled-back mistake

	f.wantOutput(nsupdate(false, "update delete www.example.com A"), "REFUSED")
	f.gdn("tsig", "rm", "example.com", "ddns")
	f.wantOutput(nsupdate(false, "zone example.com\nupdate delete host.example.com"), "BADKEY")

	key := f.addACMEKey()
	f.gdn("change", "freeze", "-m", "certificates must not wait")
	dir := t.TempDir()
	var certbot sync.WaitGroup
	certbot.Go(f.certbotFor(key, dir))
	f.runClient(true, []string{
		"LEGO_CA_CERTIFICATES=" + f.ca.CAFile, "RFC2136_NAMESERVER=" + server, "RFC2136_TSIG_KEY=acme", "RFC2136_TSIG_SECRET=" + key.Secret,
		"RFC2136_TSIG_ALGORITHM=hmac-sha256.", "RFC2136_POLLING_INTERVAL=0", "RFC2136_SEQUENCE_INTERVAL=0",
	}, "lego", "--accept-tos", "--email", "ops@example.com", "--server", f.ca.Directory, "--path", dir,
		"--dns", "rfc2136", "--dns.resolvers", server, "--dns.disable-cp", "-d", "*.lego.example.com", "run")
	certbot.Wait()
	for _, file := range []string{"live/example.com/cert.pem", "certificates/_.lego.example.com.crt"} {
		f.wantOutput(string(must(os.ReadFile(filepath.Join(dir, file)))), "BEGIN CERTIFICATE")
	}
	if left := append(f.txt("_acme-challenge.example.com."), f.txt("_acme-challenge.lego.example.com.")...); left != nil {
		t.Errorf("the clients have left %q", left)
	}
	f.gdn("change", "resume")
	f.issueWithSecondary()
}

// addACMEKey gives example.com and example.net one key for challenges.
func (f *acmeFleet) addACMEKey() client.TSIGKeyChange {
	key := f.addTSIGKey("acme", "--allow", "update", "--name", "_acme-challenge.*", "--type", "TXT")
	f.gdn("tsig", "add", "example.net", "acme", "--allow", "update", "--secret-file", f.file("acme.secret", key.Secret))
	return key
}

// certbotFor returns a function that gets one certificate for both zones, and stores it below dir.
func (f *acmeFleet) certbotFor(key client.TSIGKeyChange, dir string) func() {
	host, port, _ := net.SplitHostPort(f.nodes[0].dns)
	credentials := f.file("rfc2136.ini", fmt.Sprintf("dns_rfc2136_server = %s\ndns_rfc2136_port = %s\ndns_rfc2136_name = acme\n"+
		"dns_rfc2136_secret = %s\ndns_rfc2136_algorithm = HMAC-SHA256\n", host, port, key.Secret))
	return func() {
		f.runClient(true, []string{"REQUESTS_CA_BUNDLE=" + f.ca.CAFile}, "certbot", "certonly", "--non-interactive", "--agree-tos",
			"--register-unsafely-without-email", "--server", f.ca.Directory, "--config-dir", dir, "--work-dir", dir, "--logs-dir", dir,
			"--dns-rfc2136", "--dns-rfc2136-credentials", credentials, "--dns-rfc2136-propagation-seconds", "0", "-d", "example.com", "-d", "*.example.com",
			"-d", "example.net")
	}
}

// issueWithSecondary checks that the built-in issuer waits for a slow secondary.
func (f *acmeFleet) issueWithSecondary() {
	conn := must(net.ListenPacket("udp", "127.0.0.1:0"))
	key := f.addTSIGKey("ns2", "--allow", "transfer", "--notify", conn.LocalAddr().String())
	secrets := map[string]string{"ns2.": key.Secret}
	var mu sync.Mutex
	var held []dns.RR
	secondary := &dns.Server{PacketConn: conn, TsigSecret: secrets, Handler: dns.HandlerFunc(func(w dns.ResponseWriter, m *dns.Msg) {
		mu.Lock()
		defer mu.Unlock()
		reply := new(dns.Msg).SetReply(m)
		if reply.Authoritative = true; m.Opcode == dns.OpcodeQuery && held != nil {
			reply.Answer = held[:1]
		}
		if m.IsTsig() != nil {
			reply.SetTsig("ns2.", dns.HmacSHA256, 300, time.Now().Unix())
		}
		_ = w.WriteMsg(reply)
	})}
	go func() { _ = secondary.ActivateAndServe() }()
	defer conn.Close()
	transfer := func() (records []dns.RR, hasChallenge bool) {
		query := new(dns.Msg).SetAxfr("example.com.").SetTsig("ns2.", dns.HmacSHA256, 300, time.Now().Unix())
		for envelope := range must((&dns.Transfer{TsigSecret: secrets}).In(query, f.nodes[0].dns)) {
			records = append(records, envelope.RR...)
		}
		return records, slices.ContainsFunc(records, func(rr dns.RR) bool { return strings.HasPrefix(rr.Header().Name, "_acme-challenge.www.") })
	}
	awaitTransfer := func(withChallenge bool) (records []dns.RR) {
		f.await(fmt.Sprint("a transfer with a challenge: ", withChallenge), func() (err error) {
			var has bool
			if records, has = transfer(); has != withChallenge || records == nil {
				err = fmt.Errorf("got %v", records)
			}
			return err
		})
		return records
	}

	validations := f.ca.Requests(testacme.Challenge)
	f.gdn("tls", "add", "example.com", "www", "--managed", "--challenge", "dns-01")
	f.gdn("apply", "--wait")
	records := awaitTransfer(true)
	if values := f.txt("_acme-challenge.www.example.com."); len(values) != 1 || f.ca.Requests(testacme.Challenge) != validations {
		f.t.Errorf("validation began before the secondary had the challenge, or the node serves %q", values)
	}
	mu.Lock()
	held = records
	mu.Unlock()
	f.awaitCertificate(wwwHost, "")
	awaitTransfer(false)
}
