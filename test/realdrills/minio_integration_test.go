//go:build integration && realdrills

package realdrills

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/guardyn-edge/guardyn/test/support/testport"
)

// minIO is the console of an object store. Its users upload files, and list them over a WebSocket.
var minIO = &application{
	name: "MinIO", story: "/browser/bucket%d", start: startMinIO,
	readers:   []reader{askLoginMethod, askLoginMethod, openConsole, askLoginMethod},
	newEditor: func(_ *server, b *browser) editor { return &uploader{b, fmt.Sprint("user", rand.Uint32(), "/")} },
}

func startMinIO(t *testing.T, i *instance, dir, address string) {
	need(t, "minio")
	if !i.empty { // each directory is a bucket
		writeFile(t, filepath.Join(dir, "data/reports/.keep"), "")
	}
	cmd := exec.Command(program(t, "minio"), "server", "--quiet", "--address", testport.Addr(t), "--console-address", address, filepath.Join(dir, "data"))
	cmd.Env = append([]string{"HOME=" + dir, "MINIO_ROOT_USER=editor", "MINIO_ROOT_PASSWORD=" + password, "MINIO_UPDATE=off"}, i.options...)
	startListener(t, "tcp", address, cmd)
}

func askLoginMethod(b *browser, _ *application, _ *rand.Rand) error {
	return b.callAPI(http.MethodGet, "/api/v1/login", nil, "", "loginStrategy")
}

func openConsole(b *browser, _ *application, _ *rand.Rand) error {
	return b.open(siteURL+"/", "MinIO Console")
}

// An uploader has a folder in the bucket.
type uploader struct {
	*browser
	folder string
}

func (e *uploader) signIn() error {
	if err := openConsole(e.browser, nil, nil); err != nil {
		return err
	}
	if err := e.callAPI(http.MethodPost, "/api/v1/login", nil, `{"accessKey":"editor","secretKey":"`+password+`"}`, ""); err != nil {
		return err
	}
	return e.callAPI(http.MethodGet, "/api/v1/session", nil, "", `"ok"`)
}

func (e *uploader) tasks() []func() error {
	list := `{"mode":"objects","bucket_name":"reports","prefix":"` + e.folder + `","request_id":1}`
	return []func() error{
		e.uploadAndDownload,
		func() error { return e.converse("/ws/objectManager", list, "request_id") },
		func() error { return e.upload("large.txt", largeText) },
	}
}

// upload names the form's field after the file's size, as the console does.
func (e *uploader) upload(name, content string) error {
	body := fmt.Sprintf("--part\r\nContent-Disposition: form-data; name=\"%d\"; filename=%q\r\n\r\n%s\r\n--part--\r\n", len(content), name, content)
	header := http.Header{"Content-Type": {"multipart/form-data; boundary=part"}}
	return e.callAPI(http.MethodPost, "/api/v1/buckets/reports/objects/upload?prefix="+e.folder+name, header, body, "")
}

func (e *uploader) uploadAndDownload() error {
	text := fmt.Sprint("report", rand.Uint64())
	if err := e.upload("small.txt", text); err != nil {
		return err
	}
	return e.callAPI(http.MethodGet, "/api/v1/buckets/reports/objects/download?prefix="+e.folder+"small.txt", nil, "", text)
}
