package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/guardyn-edge/guardyn/test/support/testcert"
	"github.com/guardyn-edge/guardyn/test/support/testpg"
	"github.com/guardyn-edge/guardyn/test/support/testproc"
)

// surveySite is the site of plainZone that the survey reads and edits.
const surveySite = "s1." + plainZone

// An installation is a control plane and a node with content of some shape.
type installation struct {
	*bench
	shape   shape
	browser http.Client // signed in to the console
	serial  int
	// portOrigin differs from the origin of the sites, because a port would bypass their rules.
	portOrigin string
	// extraSites and tlsHosts are the parts of the zone's file that never change.
	extraSites, tlsHosts string
}

// next returns a number that no edit has used.
func (in *installation) next() int {
	in.serial++
	return in.serial
}

func (in *installation) build() (err error) {
	if in.shape["postgres"] > 0 {
		in.postgres, err = testpg.Start(context.Background(), testpg.Options{Durable: true})
		if err != nil {
			return err
		}
	}
	steps := []func() error{
		in.startFleet, in.raiseCeilings, in.addPortsAndListings, in.addCertificates, in.writeOtherFiles, in.writeZoneFile(0),
		in.step("sync -f zones"), in.step("apply --accept-disruption --wait"), in.signIn,
	}
	for range in.shape["changes"] {
		steps = append(steps, func() error { return untimed(in.changeSet) })
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}
	_, _, err = fetch("http", server{addr: in.http, host: surveySite}) // so that there is traffic to replay
	return err
}

func (in *installation) raiseCeilings() error {
	var ceilings []string
	for _, name := range []string{"records", "rules", "pools", "origins", "load_balancers", "tls_hosts"} {
		ceilings = append(ceilings, fmt.Sprintf("%q: 100000", name))
	}
	_, err := in.request(http.MethodPut, "/v1/plans/standard", `{"name": "standard", "ceilings": {`+strings.Join(ceilings, ",")+`}}`)
	return err
}

func (in *installation) write(name, text string) error {
	path := filepath.Join(in.dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, []byte(text), 0o644)
}

func (in *installation) addPortsAndListings() error {
	var sites strings.Builder
	ports := map[string]bool{} // the kernel can offer a port again until the node listens on it
	for len(ports) < in.shape["ports"] {
		addr, err := freeAddr()
		if err != nil {
			return err
		}
		_, port, _ := net.SplitHostPort(addr)
		ports[port] = true
	}
	for port := range ports {
		fmt.Fprintf(&sites, "  port%s: {tls: none, ports: {%[1]q: {origins: ['tcp://%s'], allow_from: [127.0.0.1]}}}\n", port, in.portOrigin)
	}
	for i := range in.shape["listings"] {
		fmt.Fprintf(&sites, "  files%d: {tls: none, listing: true, files: %q}\n", i, in.filesDir("listed"))
	}
	in.extraSites = sites.String()
	return in.write("www/listed/file.txt", body)
}

func (in *installation) addCertificates() error {
	recipient, err := in.recipient()
	if err != nil || in.shape["certificates"] == 0 {
		return err
	}
	var hosts strings.Builder
	for i := range in.shape["certificates"] {
		pair := testcert.SelfSigned(fmt.Sprintf("s%d.%s", i, plainZone))
		fmt.Fprintf(&hosts, "  s%d: {certificate: %q, sealed_key: %q}\n", i, pair.CertPEM, pair.SealedKey(recipient))
	}
	in.tlsHosts = "tls_hosts:\n" + hosts.String()
	return nil
}

func (in *installation) writeOtherFiles() error {
	files := map[string]string{"request.yaml": "url: http://" + surveySite + "/\n"}
	for i := 1; i < in.shape["zones"]; i++ {
		const text = "zone: z%d.test\nsites: {www: {origins: 'http://%s', tls: none}}\nrecords: {mail: {A: [192.0.2.25]}}\n"
		files[fmt.Sprintf("zones/z%d.yaml", i)] = fmt.Sprintf(text, i, in.origin)
	}
	for name, text := range files {
		if err := in.write(name, text); err != nil {
			return err
		}
	}
	return nil
}

// writeZoneFile returns a step that changes one record in the main zone's file. Files with another
// variant differ in every site, record and rule.
func (in *installation) writeZoneFile(variant int) func() error {
	return func() error {
		var s strings.Builder
		fmt.Fprintf(&s, "zone: %s\n%ssites:\n%s", plainZone, in.tlsHosts, in.extraSites)
		for i := range in.shape["sites"] {
			tls := ", tls: none"
			if i < in.shape["certificates"] {
				tls = ", https_only: false"
			}
			fmt.Fprintf(&s, "  s%d: {origins: 'http://%s', body_limit: %dKiB%s}\n", i, in.origin, 100+variant, tls)
		}
		fmt.Fprintf(&s, "records:\n  revision: {TXT: [r%d]}\n", in.next())
		for i := range in.shape["records"] {
			fmt.Fprintf(&s, "  h%d: {A: [192.0.2.%d]}\n", i, (i+variant)%250+1)
		}
		fmt.Fprintf(&s, "rulesets:\n  custom:\n%s", in.rules(variant))
		fmt.Fprintf(&s, "lists:\n  banned: {kind: ip, items: [%s]}\n", strings.Join(in.items(), ", "))
		return in.write("zones/main.yaml", s.String())
	}
}

func (in *installation) rules(variant int) string {
	var s strings.Builder
	for i := range in.shape["rules"] {
		fmt.Fprintf(&s, "    - {expression: 'http.path.startsWith(\"/old/%d/\")', action: block, description: v%d}\n", i, variant)
	}
	return s.String() + "    - {expression: 'in_list(ip.src, \"banned\")', action: block}\n"
}

func (in *installation) items() (items []string) {
	for i := range in.shape["items"] {
		items = append(items, fmt.Sprintf("10.%d.%d.%d", i>>15, i>>7&255, i%128*2))
	}
	return items
}

// execute runs a program in the installation's directory, as its operator.
func (in *installation) execute(env []string, program string, args ...string) (c cost, output string, _ error) {
	cmd := exec.Command(program, args...)
	cmd.Dir = in.dir
	cmd.Env = testproc.Environ(append(env, "HOME="+in.dir, "GUARDYN_API_URL=http://"+in.api, "GUARDYN_TOKEN="+in.token)...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		return c, "", fmt.Errorf("%s: %w: %s", strings.Join(args, " "), err, out[max(len(out)-400, 0):])
	}
	return cost{client: cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime(), bytes: len(out)}, string(out), nil
}

// request sends a request to the API with the operator's token, or to the console with a session.
func (in *installation) request(method, path, content string) (cost, error) {
	req, err := http.NewRequest(method, "http://"+in.api+path, strings.NewReader(content))
	if err != nil {
		return cost{}, err
	}
	if strings.HasPrefix(path, "/v1/") {
		req.Header.Set("Authorization", "Bearer "+in.token)
		req.Header.Set("Content-Type", "application/json")
	}
	text, err := textOf(in.browser.Do(req))
	return cost{bytes: len(text)}, err
}

func textOf(resp *http.Response, err error) (string, error) {
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode >= http.StatusBadRequest {
		err = fmt.Errorf("%s: %.400s", resp.Status, text)
	}
	return string(text), err
}

var csrfField = regexp.MustCompile(`name="csrf" value="([^"]+)"`)

func (in *installation) signIn() error {
	in.browser.Jar, _ = cookiejar.New(nil) // it fails only for options
	c, err := in.client()
	if err != nil {
		return err
	}
	link, err := c.ConsoleLink(context.Background())
	if err != nil {
		return err
	}
	base := url.URL{Scheme: "http", Host: in.api}
	target, err := base.Parse(link.URL)
	if err != nil {
		return err
	}
	form, err := textOf(in.browser.Get(target.String()))
	if err != nil {
		return err
	}
	csrf := csrfField.FindStringSubmatch(form)
	if csrf == nil {
		return fmt.Errorf("the page %s has no form", target.Path)
	}
	_, err = textOf(in.browser.PostForm(target.String(), url.Values{"csrf": {csrf[1]}, "do": {"link"}}))
	return err
}
