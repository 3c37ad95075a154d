package webhook

import (
	"bytes"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/guardyn-edge/guardyn/bridge/document"
	"github.com/guardyn-edge/guardyn/bridge/session"
	"github.com/guardyn-edge/guardyn/bridge/topic"
	"github.com/guardyn-edge/guardyn/test/support/memnet"
	"github.com/guardyn-edge/guardyn/test/support/testmosquitto"
)

func TestPostOverSlowUplink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		host := memnet.New(64 << 10).Host("10.0.0.1")
		listener, err := host.Listen(":80")
		if err != nil {
			t.Fatal(err)
		}
		server := &http.Server{Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, testmosquitto.Throttle(r.Body, 32_000))
		})}
		go func() { _ = server.Serve(listener) }()
		defer func() { _ = server.Close(); <-time.After(time.Minute) }()
		s, err := New(session.Config{Session: document.Session{Kind: document.HTTP, URL: "http://10.0.0.1"}, Now: time.Now})
		if err != nil {
			t.Fatal(err)
		}
		p := s.(*poster)
		client, _ := p.current()
		transport := client.Transport.(*http.Transport)
		transport.Proxy = nil
		transport.DialContext = host.DialContext
		o := &session.Outgoing{Message: session.Message{Topic: "x", Payload: make([]byte, 3_000_000)}}
		if _, err := p.post(t.Context(), &posting{Outgoing: o}); err != nil {
			t.Error(err)
		}
	})
}

func TestListenerAcceptsSlowUpload(t *testing.T) {
	for rate, accepted := range map[int]bool{32_000: true, 100: false} {
		synctest.Test(t, func(t *testing.T) {
			s, err := New(session.Config{Session: document.Session{Kind: document.HTTP, Listen: ":80"}, Now: time.Now})
			if err != nil {
				t.Fatal(err)
			}
			everything, _ := topic.ParseFilter(topic.MQTT, "#")
			s.Subscribe("r", session.Subscription{Filter: everything}, (*session.Delivery).Settle)
			host := memnet.New(64 << 10).Host("10.0.0.1")
			socket, err := host.Listen(":80")
			if err != nil {
				t.Fatal(err)
			}
			server := &http.Server{Handler: s.(*listener)}
			go func() { _ = server.Serve(socket) }()
			defer func() { _ = server.Close(); <-time.After(time.Minute) }()
			client := &http.Client{Transport: &http.Transport{DialContext: host.DialContext, DisableKeepAlives: true}}
			response, err := client.Post("http://10.0.0.1/x", "", testmosquitto.Throttle(bytes.NewReader(make([]byte, 100*rate)), rate))
			if err == nil {
				defer response.Body.Close()
			}
			if got := err == nil && response.StatusCode == http.StatusNoContent; got != accepted {
				t.Errorf("at %d bytes a second: got %v, %v", rate, response, err)
			}
		})
	}
}

func TestRotatedToken(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		write := func(text string) {
			if err := os.WriteFile(filepath.Join(dir, "login"), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		open := func(d document.Session) session.Session {
			d.Kind, d.Credentials = document.HTTP, "login"
			s, err := New(session.Config{Session: d, Secrets: session.Secrets(dir), Log: slog.New(slog.DiscardHandler), Now: time.Now})
			if err != nil {
				t.Fatal(err)
			}
			return s
		}
		write("token: first")
		p, l := open(document.Session{URL: "http://peer"}).(*poster), open(document.Session{Listen: ":80"}).(*listener)
		for _, text := range []string{"token: second", ""} {
			write(text)
			if _, credentials := p.current(); credentials.Token != "second" {
				t.Errorf("with %q in the file, the webhook sends %q", text, credentials.Token)
			}
			for token, want := range map[string]int{"": http.StatusUnauthorized, "first": http.StatusUnauthorized, "second": http.StatusNotFound} {
				request, response := httptest.NewRequest(http.MethodPost, "/x", nil), httptest.NewRecorder()
				request.Header.Set("Authorization", "Bearer "+token)
				if l.ServeHTTP(response, request); response.Code != want {
					t.Errorf("with %q in the file, the token %q gets %d", text, token, response.Code)
				}
			}
		}
	})
}
