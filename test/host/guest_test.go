//go:build dist && linux

package host

import (
	"bufio"
	"encoding/base64"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/guardyn-edge/guardyn/test/support/testproc"
)

var tree = flag.String("tree", "../..", "the directory that has the dist, docs and packaging to test")

// scriptTimeout limits a boot or a script. Emulation on a busy machine is very slow.
const scriptTimeout = 15 * time.Minute

// guest is a virtual machine with a new disk. It has the test's files in /mnt.
type guest struct {
	t     *testing.T // of the current step
	image string     // the output of guest/build.sh
	dir   string
	// hardware has the options of QEMU that differ between guests, and setUp runs after each boot.
	hardware, setUp string

	qemu    *testproc.Process
	agent   net.Conn
	replies *bufio.Reader

	// pages has the status that a stranger must get for each URL.
	pages      map[string]int
	hasTraffic bool
}

// newGuest boots a guest. earlier is the commit of the release in EARLIER.deb, or empty.
func newGuest(t *testing.T, earlier string) *guest {
	g := &guest{t: t, dir: t.TempDir(), pages: map[string]int{site + "/": 200, site + "/admin/": 401}}
	g.hardware = "-icount shift=1 -m 1536 -nic none"
	g.setUp = "[ -e dist ] || /mnt/prepare.sh; /mnt/network.sh"
	g.outside(`
		cp -R testdata "$1/files"
		mkdir "$1/files/dist"
		cp "$2"/dist/*_amd64.deb "$2"/dist/*_oci.tar "$1/files/dist"
		cp "$2/packaging/compose/compose.yaml" "$1/files"
		[ -z "$3" ] || cp "$(./released.sh "$3")" "$1/files/EARLIER.deb"`, g.dir, *tree, earlier)
	g.start()
	return g
}

// start makes the disks, of which one has the directory files, and boots.
func (g *guest) start() {
	g.image = g.outside("guest/build.sh")
	g.outside(`
		PATH=$PATH:/usr/sbin:/sbin mke2fs -q -t ext4 -d "$1/files" "$1/files.img" 1G
		qemu-img create -q -f qcow2 -F raw -b "$2/base.img" "$1/disk.qcow2"`, g.dir, g.image)
	g.t.Cleanup(g.cutPower)
	g.boot()
}

func (g *guest) must(err error) {
	g.t.Helper()
	if err != nil {
		g.t.Fatal(err)
	}
}

// outside runs a script on the machine that runs the test.
func (g *guest) outside(script string, args ...string) string {
	g.t.Helper()
	cmd := exec.Command("sh", append([]string{"-ec", script, "sh"}, args...)...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	g.must(err)
	return strings.TrimSpace(string(out))
}

func (g *guest) boot() {
	g.t.Helper()
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: filepath.Join(g.dir, "agent")})
	g.must(err)
	defer listener.Close()
	// With -icount, the guest's clock follows its instructions, so a busy machine causes no timeouts there.
	args := strings.Fields(g.hardware + ` -accel tcg,tb-size=512 -cpu Westmere,+rdrand -smp 1
		-nodefaults -display none -no-reboot -serial stdio
		-drive file=disk.qcow2,if=virtio,cache=unsafe -drive file=files.img,if=virtio,format=raw,readonly=on
		-device virtio-serial -chardev socket,id=agent,path=agent -device virtserialport,chardev=agent`)
	// With norandmaps, a program has the same addresses each time, so QEMU translates it only once.
	args = append(args, "-kernel", g.image+"/vmlinuz", "-initrd", g.image+"/initrd", "-append",
		"root=/dev/vda rw console=ttyS0 quiet norandmaps mitigations=off nowatchdog no_timer_check tsc=reliable panic=1")
	cmd := exec.Command("qemu-system-x86_64", args...)
	cmd.Dir = g.dir
	g.qemu, err = testproc.Launch("qemu", cmd)
	g.must(err)
	g.must(listener.SetDeadline(time.Now().Add(time.Minute)))
	if g.agent, err = listener.Accept(); err != nil {
		g.t.Fatalf("QEMU did not start: %v\n%s", err, g.qemu.Output)
	}
	g.replies = bufio.NewReader(g.agent)
	g.readReply()
	g.run("mount -o ro /dev/vdb /mnt; " + g.setUp)
	if g.hasTraffic {
		g.startTraffic()
	}
}

// cutPower loses the guest's page cache, but reorders no writes.
func (g *guest) cutPower() {
	if g.qemu != nil {
		g.qemu.Kill()
	}
	if g.agent != nil {
		_ = g.agent.Close()
	}
}

func (g *guest) reboot() {
	g.t.Helper()
	g.send("systemctl reboot")
	select {
	case <-g.qemu.Ended:
	case <-time.After(scriptTimeout):
		g.t.Fatal("the guest did not shut down")
	}
	g.cutPower()
	g.boot()
}

func (g *guest) send(script string) {
	g.t.Helper()
	_, err := fmt.Fprintln(g.agent, base64.StdEncoding.EncodeToString([]byte(script)))
	g.must(err)
}

func (g *guest) readReply() string {
	g.t.Helper()
	g.must(g.agent.SetReadDeadline(time.Now().Add(scriptTimeout)))
	line, err := g.replies.ReadString('\n')
	if err != nil {
		g.cutPower()
		g.t.Fatalf("the guest does not respond: %v\n%s", err, g.qemu.Output)
	}
	return line
}

// try runs a script as root, without a terminal.
func (g *guest) try(script string) (output string, succeeded bool) {
	g.t.Helper()
	began := time.Now()
	g.send(script)
	status, encoded, _ := strings.Cut(g.readReply(), " ")
	out, err := base64.StdEncoding.DecodeString(encoded)
	g.must(err)
	g.t.Logf("$ %s\n%s[exit code %s after %.0f s]", script, out, status, time.Since(began).Seconds())
	return string(out), status == "0"
}

// run requires a script to succeed, and to print each of the texts.
func (g *guest) run(script string, texts ...string) string {
	g.t.Helper()
	return g.expect(g.try, true, script, texts)
}

// refuses is like run for a script that must fail.
func (g *guest) refuses(script string, texts ...string) string {
	g.t.Helper()
	return g.expect(g.try, false, script, texts)
}

func (g *guest) expect(try func(script string) (string, bool), success bool, script string, texts []string) string {
	g.t.Helper()
	out, succeeded := try(script)
	if succeeded != success {
		g.t.Fatalf("want success: %t", success)
	}
	for _, text := range texts {
		if !strings.Contains(out, text) {
			g.t.Errorf("the output lacks %q", text)
		}
	}
	return out
}

// await repeats a command until it succeeds.
func (g *guest) await(command string) {
	g.t.Helper()
	g.run("until " + command + "; do [ $SECONDS -lt 180 ]; sleep 3; done")
}

func (g *guest) write(path, text string) {
	g.t.Helper()
	g.run("cat >" + path + " <<'END'\n" + text + "\nEND")
}
