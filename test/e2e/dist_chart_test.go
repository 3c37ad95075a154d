//go:build dist && linux

package e2e_test

import (
	"cmp"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/guardyn-edge/guardyn/seal"
	"github.com/guardyn-edge/guardyn/test/support/testcert"
	"github.com/guardyn-edge/guardyn/test/support/testpg"
)

type probe struct {
	HTTPGet struct{ Path, Port, Scheme string }
}

// podSpec has the fields of a pod that its process depends on.
type podSpec struct {
	Containers []struct {
		Args []string
		Env  []struct {
			Name, Value string
			ValueFrom   struct {
				SecretKeyRef *struct{ Name, Key string }
				FieldRef     *struct{}
			}
		}
		Ports []struct {
			Name          string
			ContainerPort int
		}
		VolumeMounts                  []struct{ Name, MountPath, SubPathExpr string }
		LivenessProbe, ReadinessProbe probe
	}
	Volumes []struct {
		Name   string
		Secret *struct{ SecretName string }
	}
}

// kubelet runs pods as local processes. Each gets its own loopback ports, and a directory that stands
// for its root.
type kubelet struct {
	t       *testing.T
	dir     string
	secrets map[string]map[string]string
	service string // the address of the control planes' Service
	client  *http.Client
}

type pod struct {
	*process
	spec  podSpec
	ports map[string]string // by container port
}

func (k *kubelet) start(name string, spec podSpec) *pod {
	c, root, p := spec.Containers[0], filepath.Join(k.dir, name), &pod{spec: spec, ports: map[string]string{}}
	for _, mount := range c.VolumeMounts {
		path := filepath.Join(root, mount.MountPath)
		files := map[string]string{}
		for _, v := range spec.Volumes {
			if v.Name == mount.Name && v.Secret != nil {
				files = k.secrets[v.Secret.SecretName]
			}
		}
		if mount.SubPathExpr != "" {
			key := strings.ReplaceAll(mount.SubPathExpr, "$(POD_NAME)", name)
			path, files = filepath.Dir(path), map[string]string{filepath.Base(path): files[key]}
		}
		if err := os.MkdirAll(path, 0o755); err != nil {
			k.t.Fatal(err)
		}
		for file, text := range files {
			writeText(k.t, filepath.Join(path, file), text)
		}
	}
	local := func(value string) string {
		switch {
		case strings.HasPrefix(value, "/"):
			return filepath.Join(root, value)
		case strings.HasPrefix(value, ":"):
			p.ports[value[1:]] = freeAddr(k.t)
			return p.ports[value[1:]]
		}
		return strings.Replace(value, "edge-control.guardyn.svc:8080", k.service, 1)
	}
	var env, args []string
	for _, e := range c.Env {
		value := local(e.Value)
		if ref := e.ValueFrom.SecretKeyRef; ref != nil {
			value = k.secrets[ref.Name][ref.Key]
		} else if e.ValueFrom.FieldRef != nil {
			value = name
		}
		env = append(env, e.Name+"="+value)
	}
	for _, arg := range c.Args {
		args = append(args, local(arg))
	}
	p.process = startProcess(k.t, name, env, args...)
	return p
}

func (p *pod) address(port string) string {
	for _, declared := range p.spec.Containers[0].Ports {
		if declared.Name == port {
			return p.ports[strconv.Itoa(declared.ContainerPort)]
		}
	}
	return ""
}

func (k *kubelet) probe(p *pod, pr probe) func() error {
	return func() error {
		get := pr.HTTPGet
		resp, err := k.client.Get(strings.ToLower(cmp.Or(get.Scheme, "http")) + "://" + p.address(get.Port) + get.Path)
		if err == nil && resp.Body.Close() == nil && resp.StatusCode != http.StatusOK {
			err = fmt.Errorf("%s of %s: %s", get.Path, p.Name, resp.Status)
		}
		return err
	}
}

type object = map[string]any

// helm runs a command on the packaged chart.
func (s *apiServer) helm(args ...string) []byte {
	return output(s.t, containerTool(s.t, "helm"), s.helmArgs(args...)...)
}

func (s *apiServer) helmArgs(args ...string) []string {
	return append(args, "edge", distFile(s.t, "guardyn-*.tgz"), "--kubeconfig", s.kubeconfig,
		"-n", "guardyn", "--set", "image.repository=registry.example.com/guardyn")
}

const jobs = "/apis/batch/v1/namespaces/guardyn/jobs"

// jobNames returns the names of the migrations.
func (s *apiServer) jobNames() (names []string) {
	var list struct {
		Items []struct{ Metadata struct{ Name string } }
	}
	decodeInto(s.t, s.send("GET", jobs, nil), &list)
	for _, job := range list.Items {
		names = append(names, job.Metadata.Name)
	}
	return names
}

// podSettings has the same settings for both kinds of pods.
const podSettings = `
control: &pod
  podAnnotations: {example.com/note: "1"}
  podLabels: {team: edge, app.kubernetes.io/component: other}
  priorityClassName: system-cluster-critical
  serviceAccountName: guardyn
  affinity:
    nodeAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        nodeSelectorTerms: [{matchExpressions: [{key: edge-pool, operator: Exists}]}]
  topologySpreadConstraints:
    - {maxSkew: 1, topologyKey: rack, whenUnsatisfiable: ScheduleAnyway, labelSelector: {matchLabels: {app.kubernetes.io/instance: edge}}}
  extraVolumes: [{name: private-ca, secret: {secretName: api}}]
  extraVolumeMounts: [{name: private-ca, mountPath: /run/private-ca}]
node: *pod
`

// installChart installs the packaged chart under the restricted Pod Security level, and returns its
// pods by the kind of their owner.
func installChart(t *testing.T, s *apiServer) map[string]podSpec {
	s.send("POST", "/api/v1/namespaces", object{"metadata": object{"name": "guardyn", "labels": object{
		"pod-security.kubernetes.io/enforce": "restricted", "pod-security.kubernetes.io/warn": "restricted",
	}}})
	s.send("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", json.RawMessage(`{
		"metadata": {"name": "servicemonitors.monitoring.coreos.com"},
		"spec": {"group": "monitoring.coreos.com", "scope": "Namespaced", "names": {"plural": "servicemonitors", "kind": "ServiceMonitor"},
			"versions": [{"name": "v1", "served": true, "storage": true,
				"schema": {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}}}]}}`))
	(&fleet{t: t}).await("the custom resource", func() error {
		_, err := s.try("GET", "/apis/monitoring.coreos.com/v1/servicemonitors", nil)
		return err
	})
	const pods = "/api/v1/namespaces/guardyn/pods?dryRun=All"
	_, err := s.try("POST", pods, object{"metadata": object{"name": "p"}, "spec": object{"containers": []object{{"name": "c", "image": "i"}}}})
	if !strings.Contains(fmt.Sprint(err), "violates PodSecurity") {
		t.Fatalf("an unrestricted pod: %v", err)
	}

	values := filepath.Join(t.TempDir(), "values.yaml")
	writeText(t, values, podSettings)
	s.helm("install")
	s.helm("upgrade", "-f", values,
		"--set", "allowedOrigins={127.0.0.0/8},node.addresses={192.0.2.53},control.tlsSecret=api,serviceMonitor.enabled=true,serviceMonitor.labels.team=edge",
		"--set", "enabled=true,node.service.ipFamilyPolicy=PreferDualStack,node.podSecurityContext.runAsUser=1000")
	migrations := s.jobNames()
	if len(migrations) != 1 || !strings.HasPrefix(migrations[0], "edge-migrate-2") {
		t.Fatalf("after the upgrade, the Jobs are %v", migrations)
	}
	specs := map[string]podSpec{}
	for kind, path := range map[string]string{
		"Deployment": "apps/v1/namespaces/guardyn/deployments/edge-control", "StatefulSet": "apps/v1/namespaces/guardyn/statefulsets/edge-node",
		"Job": "batch/v1/namespaces/guardyn/jobs/" + migrations[0],
	} {
		var workload struct {
			Spec struct {
				Template struct{ Metadata, Spec object }
			}
		}
		decodeInto(t, s.send("GET", "/apis/"+path, nil), &workload)
		template := fmt.Sprint(workload.Spec.Template)
		for _, setting := range []string{
			"example.com/note:1", "team:edge", "priorityClassName:system-cluster-critical", "serviceAccountName:guardyn",
			"key:edge-pool", "topologyKey:rack", "mountPath:/run/private-ca",
		} {
			if !strings.Contains(template, setting) {
				t.Errorf("the pods of the %s lack %s: %s", kind, setting, template)
			}
		}
		spec := workload.Spec.Template.Spec
		if kind == "StatefulSet" { // its controller adds this volume
			spec["volumes"] = append(spec["volumes"].([]any), object{"name": "state", "persistentVolumeClaim": object{"claimName": "state"}})
		}
		var admitted struct{ Spec podSpec }
		decodeInto(t, s.send("POST", pods, object{"metadata": object{"name": "p"}, "spec": spec}), &admitted)
		specs[kind] = admitted.Spec
	}
	return specs
}

// TestDistChartUpgradesWhenRendered applies the output of helm template, as Argo CD does.
func TestDistChartUpgradesWhenRendered(t *testing.T) {
	s := startAPIServer(t)
	s.send("POST", "/api/v1/namespaces", object{"metadata": object{"name": "guardyn"}})
	for _, step := range []struct {
		values string
		jobs   int
	}{
		{"image.tag=1.0.0,control.strategy=RollingUpdate,node.http3=false", 1},
		{"image.tag=1.0.0", 1},
		{"image.tag=1.0.0,node.replicas=5", 1},
		{"image.tag=1.1.0", 2},
		{"image.tag=1.1.0,control.podAnnotations.note=a", 3},
	} {
		for manifest := range strings.SplitSeq(string(s.helm("template", "--set", step.values)), "\n---\n") {
			s.apply(manifest)
		}
		if names := s.jobNames(); len(names) != step.jobs {
			t.Errorf("with %s, the Jobs are %v, want %d", step.values, names, step.jobs)
		}
	}
	s.wantDefaults()
}

func TestDistChart(t *testing.T) {
	cluster := startAPIServer(t)
	specs, m := installChart(t, cluster), newMachine(t, gdn)
	key, err := seal.GenerateSigningKey()
	m.must(err)
	identityFile := filepath.Join(m.home, "identity")
	_, recipient, _ := strings.Cut(strings.TrimSpace(m.gdn("keys", "identity", "--out", identityFile)), "=")
	pair := testcert.SelfSigned("127.0.0.1")
	certFile, keyFile := pair.Write(m.home, "api")
	read := func(path string) string {
		text, err := os.ReadFile(path)
		m.must(err)
		return string(text)
	}
	database := testpg.URL(t)
	k := &kubelet{
		t: t, dir: t.TempDir(), client: &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: pair.Pool()}}},
		secrets: map[string]map[string]string{
			"guardyn": {
				"database-url": database, "signing-key": key.SecretHex(), "public-keys": key.Public().String(),
				"secret-identity": read(identityFile), "secret-recipient": recipient,
			},
			"api":           {"tls.crt": read(certFile), "tls.key": read(keyFile), "ca.crt": read(certFile)},
			"guardyn-nodes": {},
		},
	}
	job := k.start("edge-migrate", specs["Job"])
	if <-job.Ended; !job.Cmd.ProcessState.Success() {
		t.Fatalf("the migration failed:\n%s", job.Output)
	}
	var planes []string
	metrics := map[string][]string{} // the endpoints of each Service
	for _, name := range []string{"edge-control-a", "edge-control-b"} {
		p := k.start(name, specs["Deployment"])
		m.await("a live control plane", k.probe(p, p.spec.Containers[0].LivenessProbe))
		m.await("a ready control plane", k.probe(p, p.spec.Containers[0].ReadinessProbe))
		m.must(httpOK("http://" + p.address("metrics") + "/metrics"))
		m.gdn("health", p.address("api"))
		planes = append(planes, p.address("api"))
		metrics["edge-control"] = append(metrics["edge-control"], p.address("metrics"))
	}
	k.service = startBalancer(t, planes, 0)
	token, err := m.try([]string{"GUARDYN_DATABASE_URL=" + database}, "migrate", "--bootstrap-operator", "op@example.com", "--workspace", "Example", "--token-only")
	m.must(err)
	operator := func(args ...string) string {
		t.Helper()
		out, err := m.try([]string{"GUARDYN_API_URL=https://" + k.service, "GUARDYN_TOKEN=" + strings.TrimSpace(token), "SSL_CERT_FILE=" + certFile}, args...)
		m.must(err)
		return out
	}

	var nodes []*pod
	for i := range 3 {
		name := fmt.Sprint("edge-node-", i)
		var added struct{ Token string }
		decodeInto(t, []byte(operator("node", "add", name, "--cohort", "--json")), &added)
		k.secrets["guardyn-nodes"][name] = added.Token + "\n"
		p := k.start(name, specs["StatefulSet"])
		m.await("a live node", k.probe(p, p.spec.Containers[0].LivenessProbe))
		nodes = append(nodes, p)
	}
	operator("site", "add", siteHost, "--origin", "http://"+startOrigin(t), "--no-tls")
	operator("apply", "--wait")

	// A replaced pod has the same name and volume, and takes part in the next rollout.
	nodes[0].Stop(time.Minute)
	nodes[0] = k.start("edge-node-0", specs["StatefulSet"])
	m.await("the replaced node", k.probe(nodes[0], nodes[0].spec.Containers[0].ReadinessProbe))
	operator("record", "add", "example.com", "note", "TXT", "replaced")
	operator("apply", "--coordinated", "--wait")
	for _, p := range nodes {
		m.await("a ready node", k.probe(p, p.spec.Containers[0].ReadinessProbe))
		m.http = p.address("http")
		m.must(postPage(m.client(false, false), "http"))
		for name, qtype := range map[string]uint16{siteHost + ".": dns.TypeA, "note.example.com.": dns.TypeTXT} {
			if reply, err := dns.Exchange(new(dns.Msg).SetQuestion(name, qtype), p.address("dns")); err != nil || len(reply.Answer) != 1 {
				t.Errorf("%s: %v\n%s", p.Name, err, reply)
			}
		}
		metrics["edge-node-admin"] = append(metrics["edge-node-admin"], p.address("metrics"))
	}

	monitor := startPrometheus(t, cluster, metrics)
	monitor.awaitHealthyFleet(len(planes) + len(nodes))
	nodes[2].Kill()
	monitor.awaitFiring("GuardynNodeDown", nodes[2].address("metrics"))
}

func TestDistChartChangesValuesOrSaysHow(t *testing.T) {
	s := startAPIServer(t)
	s.send("POST", "/api/v1/namespaces", object{"metadata": object{"name": "guardyn"}})
	s.helm("install", "--set", "control.strategy=RollingUpdate,node.http3=false,node.storage.size=10240Mi")
	s.helm("upgrade", "--set", "node.storage.size=10240Mi")
	s.wantDefaults()

	const larger = "node.storage.size=20Gi"
	s.refusesUpgrade(larger, "delete statefulset edge-node --cascade=orphan")
	// Orphaning would wait for a controller, and there are no pods.
	s.send("DELETE", "/apis/apps/v1/namespaces/guardyn/statefulsets/edge-node", object{})
	s.helm("upgrade", "--set", larger)
}

func (s *apiServer) refusesUpgrade(values, advice string) {
	s.t.Helper()
	out, err := exec.Command(containerTool(s.t, "helm"), s.helmArgs("upgrade", "--reuse-values", "--set", values)...).CombinedOutput()
	if err == nil || !strings.Contains(string(out), advice) {
		s.t.Fatalf("an upgrade with %s: %v\n%s", values, err, out)
	}
}

func TestDistChartRefusesToDropARange(t *testing.T) {
	s := startAPIServer(t)
	s.send("POST", "/api/v1/namespaces", object{"metadata": object{"name": "guardyn"}})
	s.helm("install", "--set", "allowedOrigins={10.96.0.0/12,10.0.0.9/32}")
	const pods, all = "allowedOrigins={10.0.0.9,10.244.0.0/24}", "allowedOrigins={10.96.0.0/12,10.0.0.9,10.244.0.0/24}"
	s.refusesUpgrade(pods, all)
	s.helm("upgrade", "--reuse-values", "--set", all)
	s.refusesUpgrade(pods+",dropOrigins={10.0.0.0/8}", "drops 10.96.0.0/12 from")
	s.refusesUpgrade(pods, "dropOrigins={10.96.0.0/12}")
	s.helm("upgrade", "--reuse-values", "--set", pods, "--set", "dropOrigins={10.96.0.0/12}")
	s.helm("upgrade", "--reuse-values")

	// The confirmation does not outlast the range's return.
	s.refusesUpgrade(all, "--set-json 'dropOrigins=[]'")
	s.helm("upgrade", "--reuse-values", "--set", all, "--set-json", "dropOrigins=[]")
	s.refusesUpgrade(pods, "drops 10.96.0.0/12 from")
}

func TestDistChartRefusesALeftoverClaim(t *testing.T) {
	s := startAPIServer(t)
	s.send("POST", "/api/v1/namespaces", object{"metadata": object{"name": "guardyn"}})
	for n := range 3 {
		s.send("POST", "/api/v1/namespaces/guardyn/persistentvolumeclaims", object{
			"metadata": object{"name": fmt.Sprint("state-edge-node-", n)},
			"spec":     object{"accessModes": []string{"ReadWriteOnce"}, "resources": object{"requests": object{"storage": "1Gi"}}},
		})
	}
	s.helm("install")
	for _, replicas := range []string{"4", "0", "3", "2", "2"} {
		s.helm("upgrade", "--set", "node.replicas="+replicas)
	}
	s.refusesUpgrade("node.replicas=4", `"kubectl -n guardyn delete pvc state-edge-node-2"`)
}

// wantDefaults checks that an upgrade has returned the strategy and HTTP/3 to the chart's defaults.
func (s *apiServer) wantDefaults() {
	for path, want := range map[string]string{
		"/apis/apps/v1/namespaces/guardyn/deployments/edge-control": `"strategy":{"type":"Recreate"}`,
		"/api/v1/namespaces/guardyn/services/edge-node":             `"protocol":"UDP","port":443`,
	} {
		if got := s.send("GET", path, nil); !strings.Contains(string(got), want) {
			s.t.Errorf("%s lacks %s: %s", path, want, got)
		}
	}
}
