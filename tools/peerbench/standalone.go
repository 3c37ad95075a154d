package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

const (
	// restingName selects the benchmark of an idle standalone server.
	restingName = "idle-server"
	// restingWarmUp lets the work of the start and of the first requests end.
	restingWarmUp = 2 * time.Minute
	// restingLength covers two of the collections that the Go runtime forces in an idle process.
	restingLength = 4 * time.Minute
)

var restingHosts = []string{plainHost, "shop." + plainZone, "blog." + plainZone}

// measureResting runs a standalone server with three HTTPS sites beside Caddy or the old build, and
// prints what each costs without traffic.
func (b *bench) measureResting() error {
	r, err := b.startResting()
	if err != nil {
		return err
	}
	if err := servesAllSites(r.servers); err != nil {
		return err
	}
	time.Sleep(restingWarmUp)
	before, err := usageOf(r.servers)
	if err != nil {
		return err
	}
	time.Sleep(restingLength)
	after, err := usageOf(r.servers)
	if err != nil {
		return err
	}
	if err := servesAllSites(r.servers); err != nil {
		return err
	}
	fmt.Printf("%-34s %11s %11s %15s\n", "idle server, three HTTPS sites", "CPU ms/min", "wake-ups/s", "written kB/min")
	for i, s := range r.servers {
		cpu := (after[i].nanoseconds - before[i].nanoseconds) / 1e6 / restingLength.Minutes()
		wakeUps := (after[i].wakeUps - before[i].wakeUps) / restingLength.Seconds()
		written := (after[i].written - before[i].written) / 1e3 / restingLength.Minutes()
		fmt.Printf("  %-32s %11.1f %11.1f %15.1f\n", s.name, cpu, wakeUps, written)
		s.stop()
	}
	fmt.Println(strings.Join(r.missing, "\n"))
	return nil
}

func (b *bench) startResting() (r row, _ error) {
	s, err := b.startStandalone("this build")
	r.servers = append(r.servers, s)
	if err == nil && b.oldBuild != nil {
		s, err = b.oldBuild.startStandalone("old build")
		r.servers = append(r.servers, s)
	}
	if err != nil {
		return r, err
	}
	caddy := only("caddy", b.proxies(true))
	caddy[0].config = func(host, port string) string {
		sites := strings.Join(restingHosts, ":"+port+", https://")
		return strings.Replace(b.caddyConfig(host, port, true), plainHost, sites, 1)
	}
	err = b.startPeers(&r, caddy, func(s server) error { return answersHTTP("https", s) })
	return r, err
}

// startStandalone starts a server with restingHosts. Its issuer runs as on any server with automatic
// certificates between two renewals. It has nothing to order, because the certificates are uploaded.
func (b *bench) startStandalone(name string) (s server, err error) {
	s = server{name: name, host: plainHost}
	var api, admin, plain, unused string
	for _, addr := range []*string{&api, &admin, &plain, &unused, &s.addr} {
		if *addr, err = freeAddr(); err != nil {
			return s, err
		}
	}
	home := []string{"HOME=" + b.dir, "XDG_CONFIG_HOME=" + b.dir}
	s.process, err = b.launch(name, home, b.options.gdn, "standalone", "--data", filepath.Join(b.dir, "standalone"),
		"--api", api, "--admin", admin, "--http", plain, "--https", s.addr, "--allow-origins", "127.0.0.0/8",
		"--acme-email", "op@example.com", "--acme-directory", "https://"+unused, "--alias-resolvers", unused)
	if err != nil {
		return s, err
	}
	gdn := func(args ...string) error {
		_, err := b.command(home, append(args, "--context", "standalone")...)
		return err
	}
	if err := s.Await(func() error { return gdn("node", "list") }); err != nil {
		return s, err
	}
	for _, host := range restingHosts {
		if err := gdn(b.addSite(host)...); err != nil {
			return s, err
		}
		if err := gdn("tls", "add", plainZone, host, "--cert", b.certFile(), "--key", b.keyFile()); err != nil {
			return s, err
		}
	}
	return s, gdn("apply", "--wait")
}

func servesAllSites(servers []server) error {
	for _, s := range servers {
		for _, s.host = range restingHosts {
			if err := answersHTTP("https", s); err != nil {
				return fmt.Errorf("%s on %s: %w", s.host, s.name, err)
			}
		}
	}
	return nil
}

// usage is what a process has used since its start. A wake-up is a voluntary context switch of any
// thread. written counts bytes for block devices, so it stays 0 on tmpfs.
type usage struct{ nanoseconds, wakeUps, written float64 }

func usageOf(servers []server) (all []usage, _ error) {
	for _, s := range servers {
		var u usage
		dir := fmt.Sprintf("/proc/%d", s.Cmd.Process.Pid)
		err := errors.Join(
			addFields(&u.nanoseconds, dir+"/task/*/schedstat", ""),
			addFields(&u.wakeUps, dir+"/task/*/status", "\nvoluntary_ctxt_switches:"),
			addFields(&u.written, dir+"/io", "\nwrite_bytes:"),
		)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", s.name, err)
		}
		all = append(all, u)
	}
	return all, nil
}

// addFields adds to sum the number after label in each file that matches pattern.
func addFields(sum *float64, pattern, label string) error {
	files, _ := filepath.Glob(pattern) // the patterns are valid
	if files == nil {
		return fmt.Errorf("%s: %w", pattern, os.ErrNotExist)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		_, rest, _ := strings.Cut(string(text), label)
		var n float64
		if _, err := fmt.Sscan(rest, &n); err != nil {
			return fmt.Errorf("%s: %w", file, err)
		}
		*sum += n
	}
	return nil
}
