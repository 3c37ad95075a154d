package main

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"time"
)

// A resource is a part of the generated page, with the priority that Chromium would give it.
type resource struct {
	name, priority string
	size           int64
}

var (
	document = resource{"document", "u=0, i", 10_000}
	image    = resource{"image", "i", 200_000}
	click    = resource{"click", "u=1, i", 30_000}
	download = resource{"download", "u=0, i", 32 << 20}

	mobileLink  = link{delay: 30 * time.Millisecond, rate: 625_000, queue: 60 * time.Millisecond}
	distantLink = link{delay: 50 * time.Millisecond, rate: 12_500_000, queue: 100 * time.Millisecond}
)

// errNoTun leaves a benchmark out.
var errNoTun = errors.New("its link needs root, a network namespace and /dev/net/tun")

// urgentRow times a request that a page makes while its images are loading.
func (b *bench) urgentRow() (row, error) {
	r := row{title: "urgent 30 kB at 5 Mbit/s, HTTP/2", unit: "ms", load: mobileLink.visit(timeClick)}
	return b.pageRow(r)
}

func (b *bench) downloadRow() (row, error) {
	r := row{title: "download at 100 ms, HTTP/2", unit: "MB/s", load: distantLink.visit(downloadRate)}
	return b.pageRow(r)
}

// pageRow gives the origin the page, and starts the proxies.
func (b *bench) pageRow(r row) (row, error) {
	if _, err := net.InterfaceByName(tunDevice); err != nil {
		return row{}, errNoTun
	}
	dir := filepath.Join(b.dir, "page")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return row{}, err
	}
	for _, part := range []resource{document, image, click, download} {
		content := make([]byte, part.size)
		rand.Read(content)
		if err := os.WriteFile(filepath.Join(dir, part.name), content, 0o644); err != nil {
			return row{}, err
		}
	}
	return b.httpRow(r, "https", plainHost, b.proxies(true))
}

// visit returns a generator that loads the document over the link, and then runs measure on the
// same connection.
func (l link) visit(measure func(http.RoundTripper) (float64, error)) func(server) (load, error) {
	return func(s server) (load, error) {
		tun, err := openTun()
		if err != nil {
			return load{}, err
		}
		defer tun.Close()
		address := netip.MustParseAddrPort(s.addr)
		go l.reflect(tun, address)
		s.addr = fmt.Sprint(tunAddress, ":", address.Port())
		transport := transportTo(s, "h2", net.Dial)
		defer transport.CloseIdleConnections()
		if _, err := document.get(transport); err != nil {
			return load{}, err
		}
		figure, err := measure(transport)
		return load{answered: 1, figure: figure}, err
	}
}

// timeClick requests eight images, and returns the milliseconds of a click one second later.
func timeClick(transport http.RoundTripper) (float64, error) {
	const images = 8
	loaded := make(chan error)
	for range images {
		go func() {
			_, err := image.get(transport)
			loaded <- err
		}()
	}
	time.Sleep(time.Second)
	took, err := click.get(transport)
	for range images {
		err = cmp.Or(err, <-loaded)
	}
	return took.Seconds() * 1000, err
}

func downloadRate(transport http.RoundTripper) (float64, error) {
	took, err := download.get(transport)
	return float64(download.size) / 1e6 / took.Seconds(), err
}

// get returns how long the whole resource took to arrive.
func (r resource) get(transport http.RoundTripper) (time.Duration, error) {
	req, err := http.NewRequest(http.MethodGet, "https://"+plainHost+"/page/"+r.name, nil)
	if err != nil {
		return 0, err
	}
	addBrowserHeaders(req.Header)
	req.Header.Set("Priority", r.priority)
	began := time.Now()
	resp, err := transport.RoundTrip(req)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	n, err := io.Copy(io.Discard, resp.Body)
	if err == nil && (resp.ProtoMajor != 2 || n != r.size) {
		err = fmt.Errorf("%s: %s %s with %d bytes instead of %d", r.name, resp.Proto, resp.Status, n, r.size)
	}
	return time.Since(began), err
}
