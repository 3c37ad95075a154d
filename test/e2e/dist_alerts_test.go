//go:build dist && linux

package e2e_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/test/support/testwait"
)

// prometheus is a real server that evaluates the shipped alerts.
type prometheus struct {
	t   *testing.T
	url string
}

// startPrometheus scrapes the endpoints of the chart's Services, with the labels that the Prometheus
// Operator would give them for its ServiceMonitor.
func startPrometheus(t *testing.T, cluster *apiServer, endpoints map[string][]string) *prometheus {
	var monitor struct {
		Spec struct {
			Endpoints []struct {
				Relabelings []struct {
					SourceLabels                            []string
					Regex, Action, TargetLabel, Replacement string
				}
			}
		}
	}
	decodeInto(t, cluster.send("GET", "/apis/monitoring.coreos.com/v1/namespaces/guardyn/servicemonitors/edge-metrics", nil), &monitor)
	relabelings := []object{{"source_labels": []string{"__meta_kubernetes_service_name"}, "target_label": "job"}}
	for _, r := range monitor.Spec.Endpoints[0].Relabelings {
		relabelings = append(relabelings, object{
			"source_labels": r.SourceLabels, "regex": r.Regex, "action": r.Action, "target_label": r.TargetLabel, "replacement": r.Replacement,
		})
	}
	var targets []object
	for name, addresses := range endpoints {
		var service struct {
			Metadata struct{ Labels map[string]string }
		}
		decodeInto(t, cluster.send("GET", "/api/v1/namespaces/guardyn/services/"+name, nil), &service)
		labels := object{"__meta_kubernetes_service_name": name, "service": name, "namespace": "guardyn", "endpoint": "metrics"}
		for key, value := range service.Metadata.Labels {
			labels["__meta_kubernetes_service_label_"+regexp.MustCompile(`\W`).ReplaceAllString(key, "_")] = value
		}
		targets = append(targets, object{"targets": addresses, "labels": labels})
	}
	alerts, _ := filepath.Abs("../../packaging/monitoring/alerts.yml")
	config, _ := json.Marshal(object{
		"global":         object{"scrape_interval": "2s", "evaluation_interval": "2s"},
		"rule_files":     []string{alerts},
		"scrape_configs": []object{{"job_name": "serviceMonitor", "static_configs": targets, "relabel_configs": relabelings}},
	})
	dir, address := t.TempDir(), freeAddr(t)
	writeText(t, filepath.Join(dir, "prometheus.yml"), string(config))
	cache, _ := os.UserCacheDir()
	startBinary(t, filepath.Join(cache, "guardyn/bin/prometheus"), "prometheus", nil, "--web.listen-address", address,
		"--config.file", filepath.Join(dir, "prometheus.yml"), "--storage.tsdb.path", filepath.Join(dir, "data"))
	return &prometheus{t, "http://" + address + "/api/v1/"}
}

// get decodes the data of a response.
func (p *prometheus) get(path string, data any) error {
	resp, err := http.Get(p.url + path)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	return json.NewDecoder(resp.Body).Decode(&struct{ Data any }{data})
}

type alert struct {
	State  string
	Labels struct{ Alertname, Instance string }
}

// awaitHealthyFleet waits until all targets are up, and then until an evaluation of every rule leaves
// no alert pending or firing.
func (p *prometheus) awaitHealthyFleet(targets int) {
	testwait.Eventually(p.t, "a scrape of every target", func() error {
		var up struct{ Result []object }
		if err := p.get("query?query=up==1", &up); err != nil || len(up.Result) != targets {
			return fmt.Errorf("%d of %d targets are up: %v", len(up.Result), targets, err)
		}
		return nil
	})
	scraped := time.Now()
	testwait.Eventually(p.t, "an evaluation without alerts", func() error {
		var rules struct {
			Groups []struct {
				Rules []struct {
					Name, Health   string
					LastEvaluation time.Time
					Alerts         []alert
				}
			}
		}
		if err := p.get("rules", &rules); err != nil || len(rules.Groups) == 0 {
			return fmt.Errorf("no rules are loaded: %v", err)
		}
		for _, group := range rules.Groups {
			for _, rule := range group.Rules {
				evaluated := rule.Health == "ok" && rule.LastEvaluation.After(scraped)
				if !evaluated || len(rule.Alerts) > 0 {
					return fmt.Errorf("%+v", rule)
				}
			}
		}
		return nil
	})
}

func (p *prometheus) awaitFiring(name, instance string) {
	testwait.Eventually(p.t, name, func() error {
		var active struct{ Alerts []alert }
		err := p.get("alerts", &active)
		for _, a := range active.Alerts {
			if a.State == "firing" && a.Labels.Alertname == name && a.Labels.Instance == instance {
				p.t.Logf("the alerts are %+v", active.Alerts)
				return nil
			}
		}
		return fmt.Errorf("the alerts are %+v: %v", active.Alerts, err)
	})
}
