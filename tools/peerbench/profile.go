package main

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// profileNode loads the node for an extra round and saves its CPU profile as NAME.pprof. Profiling
// costs CPU time, so that round is not measured.
func (b *bench) profileNode(name string, r row) error {
	if b.profiles == "" || r.servers[0].process != b.node {
		return nil
	}
	loaded := make(chan error, 1)
	go func() {
		_, err := r.load(r.servers[0])
		loaded <- err
	}()
	err := b.saveProfile(filepath.Join(b.profiles, name+".pprof"))
	return cmp.Or(<-loaded, err)
}

// profileEdits is like profileNode for a server that publishes the revisions from first on.
func (r *changeRun) profileEdits(m editMethod, first int) error {
	if r.node == nil { // it is a peer
		return nil
	}
	edit := func(server) (load, error) {
		end := time.Now().Add(r.length)
		for revision := first; time.Now().Before(end); revision++ {
			if _, err := r.edit(m, revision, 0); err != nil {
				return load{}, err
			}
		}
		return load{}, nil
	}
	return r.profileNode(r.profileName(), row{servers: []server{{process: r.node}}, load: edit})
}

func (r *changeRun) profileName() string { return r.name + "-" + strings.ReplaceAll(r.build, " ", "-") }

func (b *bench) saveProfile(path string) error {
	resp, err := http.Get(fmt.Sprintf("http://%s/debug/pprof/profile?seconds=%d", b.admin, int(b.length.Seconds())))
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("profile the node: %s", resp.Status)
	}
	data, err := io.ReadAll(resp.Body)
	if err != nil {
		return err
	}
	return cmp.Or(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, data, 0o644))
}
