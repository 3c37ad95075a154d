//go:build integration && realdrills

package realdrills

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// nodeRED serves an endpoint to devices. Its editors get a bearer token, and use it on a WebSocket too.
var nodeRED = &application{
	name: "Node-RED", story: "/sensors/%d", start: startNodeRED,
	readers: []reader{readSensor, readSensor, openFlowEditor, readSensor, readSensor},
	newEditor: func(_ *server, b *browser) editor {
		return &flowAuthor{browser: b, flow: fmt.Sprint("flow", rand.Uint32())}
	},
}

const sensorFlow = `[
	{"id": "tab", "type": "tab"},
	{"id": "in", "z": "tab", "type": "http in", "url": "/sensors/:n", "method": "get", "x": 1, "y": 1, "wires": [["text"]]},
	{"id": "text", "z": "tab", "type": "template", "output": "json", "template": "{\"name\": \"Story number {{req.params.n}}\"}",
		"x": 2, "y": 1, "wires": [["out"]]},
	{"id": "out", "z": "tab", "type": "http response", "x": 3, "y": 1, "wires": []}
]`

// Any name can sign in, because Node-RED limits the attempts of each.
const nodeREDSettings = `const user = async username => ({username, permissions: "*"});
module.exports = {
	uiHost: %q, uiPort: %s, flowFile: "flows.json", logging: {console: {level: "warn"}}, externalModules: {palette: {allowInstall: false}},
	adminAuth: {type: "credentials", users: user, authenticate: async (name, password) => password === %q ? user(name) : null},
};`

func startNodeRED(t *testing.T, i *instance, dir, address string) {
	need(t, "node-red")
	host, port, _ := strings.Cut(address, ":")
	settings := writeFile(t, filepath.Join(dir, "settings.js"), fmt.Sprintf(nodeREDSettings, host, port, password))
	if !i.empty {
		writeFile(t, filepath.Join(dir, "flows.json"), sensorFlow)
	}
	startListener(t, "tcp", address, exec.Command(filepath.Join(cacheDir(t), "node-red/node_modules/.bin/node-red"), "-u", dir, "-s", settings))
}

func readSensor(b *browser, app *application, random *rand.Rand) error {
	n := pickStory(random)
	return b.readText("ESP32HTTPClient", fmt.Sprintf(app.story, n), storyText(n))
}

func openFlowEditor(b *browser, _ *application, _ *rand.Rand) error {
	return b.open(siteURL+"/", "red-ui-editor")
}

// A flowAuthor saves flows in the library. A deployment would interrupt the other drills.
type flowAuthor struct {
	*browser
	flow  string
	Token string `json:"access_token"`
}

func (e *flowAuthor) signIn() error {
	if err := openFlowEditor(e.browser, nil, nil); err != nil {
		return err
	}
	form := "client_id=node-red-editor&grant_type=password&scope=&username=" + e.flow + "&password=" + password
	header := http.Header{"Content-Type": {"application/x-www-form-urlencoded"}}
	p, err := e.fetch("empty", http.MethodPost, siteURL+"/auth/token", header, []byte(form))
	if err != nil {
		return err
	}
	if err := json.Unmarshal(p.body, e); err != nil {
		return err
	}
	return e.admin(http.MethodGet, "/settings", "", "httpNodeRoot")
}

func (e *flowAuthor) admin(method, path, body, text string) error {
	return e.callAPI(method, path, http.Header{"Authorization": {"Bearer " + e.Token}}, body, text)
}

func (e *flowAuthor) tasks() []func() error {
	return []func() error{
		func() error { return e.save("small") },
		func() error { return e.converse("/comms", `{"auth":"`+e.Token+`"}`, `"ok"`) },
		func() error { return e.save(largeText) },
	}
}

func (e *flowAuthor) save(text string) error {
	if err := e.admin(http.MethodGet, "/flows", "", "http in"); err != nil {
		return err
	}
	return e.admin(http.MethodPost, "/library/local/flows/"+e.flow+".json", `[{"id":"a","type":"comment","info":"`+text+`"}]`, "")
}
