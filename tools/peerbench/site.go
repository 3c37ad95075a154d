package main

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"os"
	"path/filepath"

	"golang.org/x/crypto/bcrypt"
)

// Sites that differ from plainHost, which has the default options, in one option each.
const (
	streamedHost = "streamed." + plainZone
	guardedHost  = "password." + plainZone
)

const siteUser, sitePassword = "visitor", "correct horse battery staple"

// siteCommands returns the commands that add the sites.
func (b *bench) siteCommands() ([][]string, error) {
	hash, err := bcrypt.GenerateFromPassword([]byte(sitePassword), bcrypt.DefaultCost)
	if err != nil {
		return nil, err
	}
	users := filepath.Join(b.dir, "htpasswd")
	return [][]string{b.addSite(streamedHost, "--stream"), b.addSite(guardedHost, "--htpasswd", users)},
		os.WriteFile(users, fmt.Appendf(nil, "%s:%s\n", siteUser, hash), 0o600)
}

// addSite returns the command that adds a site. Those with HTTPS get an uploaded certificate later.
func (b *bench) addSite(host string, flags ...string) []string {
	return append([]string{"site", "add", host, "--origin", "http://" + b.origin, "--no-tls"}, flags...)
}

func (b *bench) site(name, host string) server {
	return server{name: name, addr: b.http, host: host, process: b.node}
}

// bufferRow compares a site that buffers with one that streams.
func (b *bench) bufferRow() (row, error) {
	r := row{title: "proxied 1 KiB, GET", load: b.wrk, servers: []server{b.site("buffering", plainHost), b.site("streaming", streamedHost)}}
	return r, sameHTTP("http", r.servers)
}

// bufferPostRow is like bufferRow with a request body of 1 KiB.
func (b *bench) bufferPostRow() (row, error) {
	r, err := b.bufferRow()
	if err != nil {
		return r, err
	}
	script := filepath.Join(b.dir, "post.lua")
	r.title, r.load = "proxied 1 KiB, POST of 1 KiB", func(s server) (load, error) { return b.runWrk(s, "-s", script) }
	return r, os.WriteFile(script, fmt.Appendf(nil, "wrk.method = 'POST'\nwrk.body = %q\n", body), 0o644)
}

// passwordRow compares requests that have a valid password with requests to a public site.
func (b *bench) passwordRow() (row, error) {
	guarded := b.site("with a password", guardedHost)
	resp, _, err := fetch("http", guarded)
	if err != nil {
		return row{}, err
	}
	if resp.StatusCode != http.StatusUnauthorized {
		return row{}, fmt.Errorf("a request without the password got %s", resp.Status)
	}
	guarded.authorization = "Basic " + base64.StdEncoding.EncodeToString([]byte(siteUser+":"+sitePassword))
	r := row{title: "proxied 1 KiB, basic auth", load: b.wrk, servers: []server{guarded, b.site("without", plainHost)}}
	return r, sameHTTP("http", r.servers)
}
