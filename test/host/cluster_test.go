//go:build dist && linux

package host

import (
	"crypto/tls"
	"encoding/json"
	"flag"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/test/support/testcert"
	"github.com/guardyn-edge/guardyn/test/support/testproc"
)

var prepared = flag.String("prepared", "", "the output of prepare.sh; TestPods sets it when it enters its network namespace")

// cluster is Kubernetes with one machine. A kubelet changes the kernel's settings, so it runs in the guest.
// Everything else runs at native speed, in a network namespace whose only link leads to the guest.
type cluster struct {
	*guest
	test *testing.T // owns the processes, which outlive a step
	api  *http.Client
}

func (g *guest) kubernetesTools() string {
	cache, err := os.UserCacheDir()
	g.must(err)
	return filepath.Join(cache, "guardyn/kubernetes/bin")
}

// repeatInNamespace builds what needs the network, and runs the test again without one.
func repeatInNamespace(t *testing.T) {
	g := &guest{t: t, dir: t.TempDir()}
	g.outside("guest/build.sh")
	g.outside(`testdata/pods/prepare.sh "$1" "$2" "$3" "$(./released.sh "$4")" "$4"`, g.dir, *tree, g.kubernetesTools(), "8642380")
	args := append([]string{"--map-root-user", "--net"}, os.Args...)
	cmd := exec.Command("unshare", append(args, "-prepared", g.dir)...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	g.must(cmd.Run())
}

func startCluster(t *testing.T) *cluster {
	c := &cluster{guest: &guest{t: t, dir: *prepared}, test: t}
	c.shell(`ip link set lo up
		ip tuntap add guest mode tap
		ip address add 192.0.2.1/24 dev guest
		ip link set guest up
		ip route add 203.0.113.0/24 via 192.0.2.53
		ip route add 10.0.0.0/8 via 192.0.2.53
		echo admin-token,admin,admin,system:masters >users`)
	pair := testcert.SelfSigned("192.0.2.1")
	cert, key := pair.Write(c.dir, "server")
	c.shell("cp " + cert + " files/server.pem; cp " + key + " files/server.key")
	c.api = &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: pair.Pool()}}}

	c.background("etcd --data-dir etcd")
	c.background(`kube-apiserver --etcd-servers http://127.0.0.1:2379 --advertise-address 192.0.2.1 --token-auth-file users \
		--service-cluster-ip-range 10.96.0.0/24 --tls-cert-file files/server.pem --tls-private-key-file files/server.key \
		--service-account-issuer https://192.0.2.1 --service-account-key-file files/server.pem --service-account-signing-key-file files/server.key \
		--disable-admission-plugins ServiceAccount,TaintNodesByCondition --kubelet-preferred-address-types InternalIP`)
	c.until("kubectl get --raw /readyz")
	const controllerFlags = " --kubeconfig files/kubeconfig --leader-elect=false --secure-port 0"
	// The node lifecycle controller is left out, because the guest's clock falls behind.
	c.background("kube-controller-manager" + controllerFlags + " --controllers deployment,replicaset,statefulset,job," +
		"endpoint,endpointslice,garbagecollector,disruption,persistentvolume-binder,pvc-protection,pv-protection")
	c.background("kube-scheduler" + controllerFlags)
	c.serveDNS()

	c.hardware = "-icount shift=0 -m 2560 -netdev tap,id=link,ifname=guest,script=no,downscript=no -device virtio-net,netdev=link,romfile="
	c.setUp = "/mnt/kubelet.sh"
	c.start()
	c.until("kubectl wait --for condition=Ready node/guest")
	c.shell("files/objects.sh")
	return c
}

// command returns a script that finds the operator's tools, and neither a proxy nor saved credentials.
func (c *cluster) command(script string) *exec.Cmd {
	cmd := exec.Command("bash", "-e", "-o", "pipefail", "-c", script)
	cmd.Dir = c.dir
	cmd.Env = []string{
		"PATH=" + strings.Join([]string{c.dir, c.kubernetesTools(), os.Getenv("PATH"), "/usr/sbin"}, ":"),
		"HOME=" + c.dir, "KUBECONFIG=" + c.dir + "/files/kubeconfig",
	}
	return cmd
}

func (c *cluster) background(command string) *testproc.Process {
	p, err := testproc.Launch(strings.Fields(command)[0], c.command("exec "+command))
	c.must(err)
	c.test.Cleanup(func() {
		if c.test.Failed() && p.Exited() {
			c.test.Logf("%s has exited:\n%s", p.Name, p.Output)
		}
		p.Kill()
	})
	return p
}

func (c *cluster) tryShell(script string) (output string, succeeded bool) {
	c.t.Helper()
	began := time.Now()
	out, err := c.command(script).CombinedOutput()
	c.t.Logf("$ %s\n%s[%v after %.0f s]", script, out, err, time.Since(began).Seconds())
	return string(out), err == nil
}

// shell and shellRefuses are like run and refuses, on the operator's machine.
func (c *cluster) shell(script string, texts ...string) string {
	c.t.Helper()
	return c.expect(c.tryShell, true, script, texts)
}

func (c *cluster) shellRefuses(script string, texts ...string) string {
	c.t.Helper()
	return c.expect(c.tryShell, false, script, texts)
}

// until repeats a command until it succeeds.
func (c *cluster) until(command string) {
	c.t.Helper()
	c.shell(fmt.Sprintf("until (%s) &>last; do [ $SECONDS -lt %.0f ] || { cat last; false; }; sleep 4; done", command, scriptTimeout.Seconds()))
}

// dnsCacheTime is how long many clusters' resolvers cache an answer.
const dnsCacheTime = 30 * time.Second

type cachedAnswer struct {
	addresses []string
	rcode     int
	expires   time.Time
}

// serveDNS resolves Services through a cache. Names outside the cluster get SERVFAIL.
func (c *cluster) serveDNS() {
	var mu sync.Mutex
	cache := map[string]cachedAnswer{}
	lookUp := func(name string) cachedAnswer {
		mu.Lock()
		defer mu.Unlock()
		if time.Now().After(cache[name].expires) {
			addresses, rcode := c.resolve(name)
			cache[name] = cachedAnswer{addresses, rcode, time.Now().Add(dnsCacheTime)}
		}
		return cache[name]
	}
	conn, err := net.ListenPacket("udp", "192.0.2.1:53")
	c.must(err)
	c.test.Cleanup(func() { conn.Close() })
	go dns.ActivateAndServe(nil, conn, dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
		q := query.Question[0]
		answer := lookUp(q.Name)
		reply := new(dns.Msg).SetRcode(query, answer.rcode)
		reply.Authoritative = true
		if q.Qtype == dns.TypeA {
			header := dns.RR_Header{Name: q.Name, Rrtype: dns.TypeA, Class: dns.ClassINET, Ttl: uint32(time.Until(answer.expires).Seconds())}
			for _, address := range answer.addresses {
				reply.Answer = append(reply.Answer, &dns.A{Hdr: header, A: net.ParseIP(address)})
			}
		}
		_ = w.WriteMsg(reply)
	}))
}

func (c *cluster) resolve(name string) (addresses []string, rcode int) {
	if !strings.HasSuffix(name, ".cluster.local.") {
		return nil, dns.RcodeServerFailure
	}
	labels := dns.SplitDomainName(name)
	if len(labels) != 5 || labels[2] != "svc" {
		return nil, dns.RcodeNameError
	}
	var found struct {
		Spec    struct{ ClusterIP string }
		Subsets []struct{ Addresses []struct{ IP string } }
	}
	for _, kind := range []string{"services", "endpoints"} {
		if err := c.read(labels[1]+"/"+kind+"/"+labels[0], &found); err != nil {
			return nil, dns.RcodeServerFailure
		}
	}
	if net.ParseIP(found.Spec.ClusterIP) != nil {
		return []string{found.Spec.ClusterIP}, dns.RcodeSuccess
	}
	for _, subset := range found.Subsets {
		for _, ready := range subset.Addresses {
			addresses = append(addresses, ready.IP)
		}
	}
	if addresses == nil {
		return nil, dns.RcodeNameError
	}
	return addresses, dns.RcodeSuccess
}

// read decodes an object of a namespace. A missing object leaves into unchanged.
func (c *cluster) read(path string, into any) error {
	req, err := http.NewRequest(http.MethodGet, "https://192.0.2.1:6443/api/v1/namespaces/"+path, nil)
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer admin-token")
	resp, err := c.api.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	return json.NewDecoder(resp.Body).Decode(into)
}
