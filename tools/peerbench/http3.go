package main

import (
	"context"
	"slices"
	"time"

	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/http3"
	"golang.org/x/sync/errgroup"
)

// The shape of the HTTP/3 load, as for HTTP/2.
const (
	http3Conns   = 16
	http3Streams = 4
)

// http3Row is like http2Row over QUIC. Of the peers as Debian builds them, only Caddy has HTTP/3.
func (b *bench) http3Row() (row, error) {
	if err := b.enableHTTP3(); err != nil {
		return row{}, err
	}
	r := row{title: "proxied 1 KiB, HTTP/3", load: func(s server) (load, error) { return loadHTTP3(s, b.length) }}
	r, err := b.httpRow(r, "https", plainHost, only("caddy", b.proxies(true)))
	for _, s := range r.servers {
		if err == nil {
			err = s.Await(func() error {
				_, err := loadHTTP3(s, 0)
				return err
			})
		}
	}
	return r, err
}

func (b *bench) enableHTTP3() error {
	for _, args := range [][]string{{"settings", "set", plainZone, "http3=on"}, {"apply", "--wait"}} {
		if _, err := b.gdn(args...); err != nil {
			return err
		}
	}
	return nil
}

// loadHTTP3 sends requests as fast as s responds, for length but at least once on each stream.
// Debian's h2load has no HTTP/3.
func loadHTTP3(s server, length time.Duration) (l load, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), length+30*time.Second)
	defer cancel()
	var clients []*http3.ClientConn
	for range http3Conns {
		conn, err := quic.DialAddr(ctx, s.addr, clientTLS(s, http3.NextProtoH3), nil)
		if err != nil {
			return l, err
		}
		defer conn.CloseWithError(quic.ApplicationErrorCode(http3.ErrCodeNoError), "") //nolint:errcheck // the round is over
		clients = append(clients, (&http3.Transport{DisableCompression: true}).NewClientConn(conn))
	}
	var streams errgroup.Group
	took, start := make([][]time.Duration, http3Conns*http3Streams), time.Now()
	for i := range took {
		streams.Go(func() error {
			for len(took[i]) == 0 || time.Since(start) < length {
				sent := time.Now()
				if err := request(s, clients[i%http3Conns], nil); err != nil {
					return err
				}
				took[i] = append(took[i], time.Since(sent))
			}
			return nil
		})
	}
	if err := streams.Wait(); err != nil {
		return l, err
	}
	all := slices.Concat(took...)
	l.answered, l.perSecond = float64(len(all)), float64(len(all))/time.Since(start).Seconds()
	l.p99, err = percentile(all, 99)
	return l, err
}
