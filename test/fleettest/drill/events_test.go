package drill

import (
	"fmt"
	"net/http"
	"time"

	"github.com/guardyn-edge/guardyn/api/client"
	"github.com/guardyn-edge/guardyn/test/fleettest/rig"
	"github.com/guardyn-edge/guardyn/zone"
)

// unwanted returns a visit from one address whose outcome does not matter.
func unwanted(address, method, body string, url func(*visit) string) func(*visit) {
	return func(v *visit) {
		v.become(address, v.agent).fetch(method, url(v), body)
		v.err = nil
	}
}

func missingPage(v *visit) string { return fmt.Sprintf("%s/%x.php", wwwURL, v.Uint32()) }

// guessPasswords sends six failing logins a second from one address.
func guessPasswords(d *drill) {
	d.repeat("attacker", 5*time.Second, 240, time.Second/6,
		unwanted(attackerAddress, http.MethodPost, "user=admin&password=guess", func(*visit) string { return wwwURL + "/login" }))
}

// attackerReturns requests working pages from an address that was silent before.
func attackerReturns(d *drill) {
	d.repeat("attacker", 5*time.Second, 200, time.Second/5, unwanted(attackerAddress, http.MethodGet, "", func(*visit) string { return wwwURL }))
}

// crashPage makes one client request a page that always fails.
func crashPage(d *drill) {
	d.repeat("attacker", 5*time.Second, 300, time.Second/10,
		unwanted(attackerAddress, http.MethodGet, "", func(*visit) string { return wwwURL + "/products/999999" }))
}

// scan requests 200 missing pages in 10 s.
func scan(d *drill) {
	d.repeat("attacker", 5*time.Second, 200, 50*time.Millisecond, unwanted(attackerAddress, http.MethodGet, "", missingPage))
}

// scanInBursts sends 24 requests for missing pages from a new address, every 40 s on average.
func scanInBursts(d *drill) {
	d.invite(audience{"attacker", 1.0 / 40, func(v *visit) {
		v.become(fmt.Sprint("45.155.", v.IntN(250), ".8"), "zgrab/0.x")
		for range 24 {
			v.fetch(http.MethodGet, missingPage(v), "")
		}
		v.err = nil
	}})
}

// outage makes every origin return 503 for a while, after a delay.
func outage(delay, length time.Duration) step {
	return func(d *drill) {
		d.tally.mu.Lock()
		defer d.tally.mu.Unlock()
		d.tally.outages = append(d.tally.outages, [2]time.Time{time.Now().Add(delay), time.Now().Add(delay + length)})
	}
}

// oneFailedVisit sends a visitor to the docs site during an outage that affects nobody else.
func oneFailedVisit(d *drill) {
	outage(3*time.Second, 100*time.Millisecond)(d)
	d.repeat("docs", 3*time.Second, 1, 0, func(v *visit) { v.open("https://docs.example.com/", heading("Guide /")) })
}

// publishText publishes an unrelated record in the same zone.
func publishText(d *drill) {
	edit("record", "add", "note", "TXT", "later")(d)
	if o := d.publish(d.API, rig.Zone, nil); o.state != published {
		d.t.Errorf("the later record was %s", o)
	}
}

// pipeline returns a client whose token can only edit and publish one zone.
func (d *drill) pipeline(workspace, zoneName string) *client.Client {
	ctx, email := d.t.Context(), "ci@"+zoneName
	d.Must(d.API.CreateUser(ctx, client.NewUser{Email: email}))
	d.Must(nil, d.API.SetMembership(ctx, email, client.Membership{Workspace: workspace, Role: "admin"}))
	return d.login(client.NewToken{
		Name: "ci", User: email, Workspace: workspace,
		Scope: &client.TokenScope{Actions: []string{"edit", "publish"}, Zones: []string{zoneName}},
	})
}

func (d *drill) login(t client.NewToken) *client.Client {
	token, err := d.API.CreateToken(d.t.Context(), t)
	d.Must(token, err)
	c, err := client.New(d.URL, token.Secret, d.HTTP)
	d.Must(c, err)
	d.tokens.Store(c, token.Secret)
	return c
}

const neighbourZone = "example.net"

// addNeighbour saves a second tenant's site.
func addNeighbour(d *drill) {
	ctx, email := d.t.Context(), "admin@"+neighbourZone
	d.Must(d.API.CreateWorkspace(ctx, client.NewWorkspace{Name: "neighbour", Plan: "standard"}))
	d.Must(d.API.GrantOrigins(ctx, client.NewOriginGrant{Range: "private", Workspaces: []string{"neighbour"}}))
	d.Must(d.API.CreateUser(ctx, client.NewUser{Email: email}))
	d.Must(nil, d.API.SetMembership(ctx, email, client.Membership{Workspace: "neighbour", Role: "admin"}))
	admin := d.login(client.NewToken{Name: "admin", User: email, Workspace: "neighbour"})
	d.Must(admin.CreateZone(ctx, client.NewZone{Name: neighbourZone}))
	d.Must(admin.AddRecord(ctx, neighbourZone, client.RecordEdit{Name: "www", Type: "A", Content: "192.0.2.1", Proxied: true}))
	d.neighbour = d.pipeline("neighbour", neighbourZone)
	d.moveNeighbour(brochure)
	d.audiences = append(d.audiences, audience{"neighbour", 2, func(v *visit) {
		v.open("http://www.example.net/", heading("Guide /"))
		v.load(http.MethodPost, "http://www.example.net/contact", "text=hello", typeHTML, "Thanks")
	}})
}

func (d *drill) moveNeighbour(app application) {
	address := d.serve(app.except("^POST /contact", fixed(typeHTML, "Thanks")))
	_, _, err := d.neighbour.PutPool(d.t.Context(), neighbourZone, "default",
		zone.Pool{Origins: []zone.Origin{{Name: "a", Address: address}}}, client.WriteOptions{})
	d.Must(nil, err)
}

// neighbourMoves makes the second tenant publish a new origin at the same time.
func neighbourMoves(app application, works bool) step {
	return func(d *drill) {
		d.moveNeighbour(app)
		d.others.Go(func() {
			if o := d.watch(d.neighbour, d.publish(d.neighbour, neighbourZone, nil), time.Minute); (o.state == published) != works || o.state == broken {
				d.t.Errorf("the second tenant's change was %s", o)
			}
		})
	}
}
