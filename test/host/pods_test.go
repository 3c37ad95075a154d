//go:build dist && linux

package host

import (
	"regexp"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/test/support/testproc"
)

const (
	visitPods = "curl -sS --max-time 120 -H 'Host: www.example.com' http://203.0.113.80"
	setValues = "helm upgrade edge current.tgz --reuse-values "
)

// release is the chart's installation, as its operator sees it.
type release struct {
	*cluster
	chart, database string
	forward         *testproc.Process
}

// fill replaces the placeholders in a command of the manual. The cluster has no CA.
func (r *release) fill(command string) string {
	return strings.NewReplacer(
		"dist/guardyn-1.2.3.tgz", r.chart+" -f files/values.yaml",
		"postgres://…", "postgres://postgres@192.0.2.53/"+r.database,
		" --set control.acmeEmail=ops@example.com", "",
	).Replace(command)
}

// follow runs the block below a heading that contains part.
func (r *release) follow(heading, part string) {
	r.t.Helper()
	r.shell(r.fill(r.manual(containers, heading).block(part)))
}

// connect waits for the control planes, and forwards their port again.
func (r *release) connect() {
	r.until("kubectl rollout status deploy/edge-control --timeout 1m")
	if r.forward != nil {
		r.forward.Kill()
	}
	r.forward = r.background(strings.TrimSuffix(r.manual(containers, "Install").line("port-forward"), "&"))
	r.until("curl -f http://127.0.0.1:8080/readyz")
}

func (r *release) awaitNodes() {
	r.until("kubectl rollout status statefulset/edge-node --timeout 1m")
}

func (r *release) installChart() {
	r.follow("Install", "helm install")
	// A cloud's controller would assign this address.
	r.shell(`kubectl patch service edge-node --subresource status -p '{"status": {"loadBalancer": {"ingress": [{"ip": "203.0.113.80"}]}}}'`)
	r.connect()
}

func (r *release) install() {
	page := r.manual(containers, "Install")
	r.run("cd /; runuser -u postgres createdb " + r.database)
	r.follow("Install", "gdn keys generate")
	r.installChart()
	r.shell(page.line("bootstrap-operator"))
	r.shell(page.line("gdn login"))
	r.follow("Install", "gdn node add")
	r.until("[ $(gdn node list --json | grep -c last_seen) = 3 ]")
	r.until("kubectl -n team get pods | grep ' 1/1 '")
}

// updateApplication replaces its pods, and waits until the old ones have stopped.
func (r *release) updateApplication() {
	r.shell("kubectl -n team rollout restart deployment web; kubectl -n team rollout status deployment web")
	r.until("[ $(kubectl -n team get pods -o name | wc -l) = 2 ]")
}

const addPassword = "echo secret | gdn site set www.example.com --path /admin --user admin"

// step is like that of a guest, for visitors who come through the load balancer.
func (r *release) step(name string, mayFail downtime, do func()) {
	r.subtest(name, func() {
		defer r.logFailure()
		do()
		if mayFail == interrupted {
			r.until(visitPods + " -f")
		}
		r.shell(visitPods+" -f", "page")
		r.shell(visitPods+"/admin/ -i", "401 Unauthorized")
		r.shell(visitPods+"/admin/ -f -u admin:secret", "page")
		r.until(`tail -n 1 visits | grep -E ' (200|401)$'`)
		r.checkVisits(r.shell("mv visits checked; sort checked | uniq -c"), mayFail)
	})
}

func (r *release) logFailure() {
	if r.t.Failed() {
		r.tryShell("kubectl get pods -A -o wide; kubectl events | tail -n 30; kubectl logs -l app.kubernetes.io/name=guardyn --prefix --tail 15")
	}
}

// advice returns the part of an output that the reader would copy.
func (r *release) advice(output, pattern string) string {
	r.t.Helper()
	found := regexp.MustCompile(pattern).FindString(output)
	if found == "" {
		r.t.Fatalf("the output lacks %s", pattern)
	}
	return found
}

func TestPods(t *testing.T) {
	if *prepared == "" {
		repeatInNamespace(t)
		return
	}
	r := &release{cluster: startCluster(t), chart: "./earlier", database: "first"}
	var traffic *testproc.Process

	r.step("install_last_release", seamless, func() {
		r.install()
		r.shell(strings.TrimSuffix(r.manual(containers, "Serve a Service").block("clusterip"), "--now"))
		r.shell(addPassword + "; deb/usr/bin/gdn apply") // only that release's CLI publishes through its control plane
		r.awaitNodes()
		r.until(visitPods + " -f")
		traffic = r.background("files/traffic.sh")
	})
	r.step("upgrade", seamless, func() {
		r.follow("Back up", "gdn backup")
		r.chart = "current.tgz"
		r.follow("Upgrade", "helm upgrade")
		r.connect()
		r.awaitNodes()
	})
	r.step("advice", seamless, func() {
		r.shellRefuses("kubectl exec deploy/edge-control -- gdn backup /tmp/backup", "on a machine that has")
		r.shell("kubectl exec edge-node-0 -- gdn status", "edge-node-0 serves version")
		r.shellRefuses("gdn site set www.example.com --origin 10.244.0.9:8000 --now", "--set 'allowedOrigins={10.96.0.0/12,10.244.0.9}'")
		r.shell("kubectl -n team expose deployment web --name direct --cluster-ip None --port 8000")
		r.until("kubectl -n team get endpoints direct | grep 10.244")
		r.shellRefuses("gdn site set www.example.com --origin http://direct.team.svc.cluster.local:8000 --now", "allowedOrigins")
		r.shellRefuses(setValues+"--set 'allowedOrigins={10.244.0.0/16}'", "dropOrigins")
		r.shell("gdn status || true", "node.dns=false")
	})
	r.step("application_updates", seamless, func() {
		for range 10 {
			r.updateApplication()
		}
	})
	r.step("headless_service", seamless, func() {
		r.shell(setValues + "--set 'allowedOrigins={10.96.0.0/12,10.244.0.0/16}' --set node.dns=false")
		r.connect()
		r.awaitNodes()
		r.until("status=$(gdn status); [[ $status != *node.dns* ]]")
		r.follow("Headless Services", "preStop")
		for range 3 {
			r.updateApplication()
		}
		r.shell("gdn site set www.example.com --origin http://web.team.svc.cluster.local:8000 --now")
	})
	r.step("unready_application", interrupted, func() {
		pod := strings.Fields(r.shell("kubectl -n team get pods -o name"))[0]
		r.shell("kubectl -n team exec " + pod + " -- /bin/busybox rm /srv/index.html")
		r.shell("kubectl -n team wait --for condition=Ready=false --timeout 10m " + pod)
		// The pod stays unready, so the next steps fail if it gets any request.
		r.until("for i in $(seq 60); do " + visitPods + " -f || exit; done")
	})
	r.step("scale_down", seamless, func() {
		page := r.manual(containers, "Scale")
		r.shell(r.fill(page.line("replicas=2")))
		r.shell(page.line("gdn node rm"), "volume claim")
		refusal := r.shellRefuses(r.fill(page.line("replicas=3")))
		r.shell(page.line("delete pvc") + " --dry-run=server")
		r.shell(r.advice(refusal, `kubectl [^"]+`))
	})
	r.step("scale_up", seamless, func() {
		r.follow("Scale", "gdn node add")
		r.awaitNodes()
	})
	r.step("missing_token", seamless, func() {
		r.shell(setValues + "--set node.replicas=4")
		r.until("kubectl logs edge-node-3 | grep 'then delete the pod'")
		forFourth := strings.NewReplacer("node-2", "node-3", "replicas=3", "replicas=4")
		r.shell(forFourth.Replace(r.fill(r.manual(containers, "Scale").block("gdn node add"))))
		r.shell("kubectl delete pod edge-node-3")
		r.awaitNodes()
	})
	r.step("reinstall", interrupted, func() {
		r.follow("Uninstall", "helm uninstall")
		r.until(`[ -z "$(kubectl get pods -o name)" ]`)
		r.installChart()
		r.awaitNodes()
	})
	r.step("start_again", interrupted, func() {
		traffic.Kill() // the manual's first site is public
		r.follow("Uninstall", "helm uninstall")
		r.follow("Uninstall", "delete pvc")
		r.shell("rm -r identity tokens; kubectl -n team delete service web")
		r.database = "second"
		r.install()
		// Without a CA, a new site with TLS would refuse to ask for its password over HTTP.
		r.shell(r.manual(containers, "Serve a Service").block("clusterip") + " --no-tls")
		r.awaitNodes()
		r.shell(addPassword + " --now") // its trial would fail on the old volumes
		r.background("files/traffic.sh")
	})
}
