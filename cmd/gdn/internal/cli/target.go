package cli

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net/http"

	"github.com/guardyn-edge/guardyn/api"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/host/datadir"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/host/restart"
	"github.com/guardyn-edge/guardyn/cmd/gdn/internal/host/standalone"
	"github.com/guardyn-edge/guardyn/internal/sys/localhost"
	"github.com/guardyn-edge/guardyn/internal/text/certfile"
)

// apiTarget is the control plane that a command calls.
type apiTarget struct {
	savedContext
	// These fields are set only for a standalone server on this machine.
	dir      string
	identity string
	endpoint standalone.Endpoint
	// ownToken means that the user supplied Token, which replaces a saved one even if it is empty.
	ownToken bool
}

// target selects the control plane. A saved token is only ever sent to the URL saved with it.
func (a *app) target() (apiTarget, error) {
	selected, err := a.selectTarget()
	if _, found := a.onlyNode(); found {
		return selected, hint(errors.New("this server is a node, and no control plane is selected"),
			"run the command on the first server, or use gdn login; here, gdn status describes the node, and gdn node hold takes back a change")
	}
	if err != nil || selected.Data == "" {
		return selected, err
	}
	t, err := standaloneTarget(selected.Data)
	if selected.ownToken {
		t.Token = selected.Token
	}
	return t, err
}

// selectTarget is like target, but describes a standalone server only by its data directory.
func (a *app) selectTarget() (t apiTarget, err error) {
	name, url, token := a.context, a.apiURL, ""
	if name == "" {
		token = a.Getenv(envToken)
	}
	if name == "" && url == "" {
		name, url = a.Getenv(envContext), a.Getenv(envAPIURL)
	}
	if a.tokenFile != "" {
		if token, err = a.fileToken(); err != nil {
			return t, err
		}
	}
	// An empty token file or variable must not fall back to a more powerful saved token.
	_, inEnviron := a.lookup(envToken)
	hasToken := a.tokenFile != "" || inEnviron && a.context == ""
	switch {
	case name != "" && url != "":
		return t, hint(errors.New("both a context and an API URL are selected"),
			"use either --context (%s) or --api-url (%s)", envContext, envAPIURL)
	case url != "":
		t.URL = url
	default:
		t, err = a.savedTarget(name, hasToken)
	}
	if hasToken {
		t.Token, t.ownToken = token, true
	}
	return t, err
}

// savedTarget returns the named context, the current one, the packaged server or the default URL.
func (a *app) savedTarget(name string, hasToken bool) (apiTarget, error) {
	saved, err := a.readContexts()
	if err != nil {
		return apiTarget{}, err
	}
	// A script that sets only a token expects this machine, so never send its token to a remote
	// context that it did not name.
	if hasToken && saved.Contexts[saved.Current].URL != "" {
		saved.Current = ""
	}
	if name = cmp.Or(name, saved.Current); name != "" {
		c, err := saved.get(name)
		return apiTarget{savedContext: c}, err
	}
	if _, err := standalone.ReadEndpoint(standalone.SystemDir); err == nil || errors.Is(err, fs.ErrPermission) && !hasToken {
		return apiTarget{savedContext: savedContext{Data: standalone.SystemDir}}, nil
	}
	return apiTarget{savedContext: savedContext{URL: localhost.Default(defaultAPIURL)}}, nil
}

func standaloneTarget(dir string) (apiTarget, error) {
	// Another program may now own the port, so do not send it the operator's token.
	running := restart.Ping(dir)
	if errors.Is(running, restart.ErrNotRunning) {
		return apiTarget{}, hint(&stoppedError{dir},
			"start it, select another server with gdn context use, or forget it with gdn logout")
	}
	endpoint, err := standalone.ReadEndpoint(dir)
	if err := cmp.Or(err, running); err != nil {
		return apiTarget{}, hint(err, "run the command with sudo, or use gdn login with your own token")
	}
	secrets, err := datadir.ReadSecrets(dir)
	return apiTarget{
		savedContext: savedContext{URL: endpoint.URL, Token: secrets.OperatorToken},
		dir:          dir, identity: secrets.SecretIdentity, endpoint: endpoint,
	}, err
}

func (c savedContext) client() (*api.Client, error) {
	if c.CA == "" {
		return api.NewClient(c.URL, c.Token, nil)
	}
	roots, err := certfile.Pool([]byte(c.CA))
	if err != nil {
		return nil, fmt.Errorf("the context's CA: %w", err)
	}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.TLSClientConfig = &tls.Config{RootCAs: roots}
	return api.NewClient(c.URL, c.Token, &http.Client{Transport: transport})
}
