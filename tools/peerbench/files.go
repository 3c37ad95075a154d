package main

import (
	"fmt"
	"os"
	"path/filepath"
)

// The sites that serve files. Each has one, at filePath.
const (
	smallFileHost = "file." + plainZone
	largeFileHost = "large-file." + plainZone
	filePath      = "/images/file.png"
	largeFileSize = 10_000_000
)

// filesDir returns the directory of a site, or the parent of all if host is empty.
func (b *bench) filesDir(host string) string { return filepath.Join(b.dir, "www", host) }

// fileCommands writes the files, and returns the commands that add their sites.
func (b *bench) fileCommands() (commands [][]string, _ error) {
	for _, host := range []string{smallFileHost, largeFileHost} {
		file := filepath.Join(b.filesDir(host), filePath)
		if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
			return nil, err
		}
		if err := os.WriteFile(file, []byte(page(host)), 0o644); err != nil {
			return nil, err
		}
		commands = append(commands, []string{"site", "add", host, "--files", b.filesDir(host), "--no-tls"})
	}
	return commands, nil
}

// path returns what the load generators request from s.
func (s server) path() string {
	if s.host == smallFileHost || s.host == largeFileHost {
		return filePath
	}
	return "/"
}

func (b *bench) smallFileRow() (row, error) {
	return b.httpRow(row{title: "file of 1 KiB, HTTP/1.1", load: b.wrk}, "http", smallFileHost, b.fileServers(smallFileHost))
}

func (b *bench) largeFileRow() (row, error) {
	// A download that the end of a round interrupts is not counted, so few run at once.
	download := func(s server) (load, error) { return b.runWrk(s, "-c8", "--timeout", "30s") }
	return b.httpRow(row{title: "file of 10 MB, HTTP/1.1", load: download}, "http", largeFileHost, b.fileServers(largeFileHost))
}

// fileServers returns the servers to compare against. nginx has the settings of Debian's package.
func (b *bench) fileServers(site string) []peer {
	nginx := func(host, port string) string {
		return b.nginxMain("nginx"+port) + fmt.Sprintf(`    sendfile on;
    tcp_nopush on;
    server {
        listen %s:%s reuseport;
        keepalive_requests 1000000000;
        root %s;
    }
}
`, host, port, b.filesDir(site))
	}
	caddy := func(host, port string) string {
		return fmt.Sprintf("{\n\tadmin off\n\tauto_https off\n}\nhttp://:%s {\n\tbind %s\n\troot * %s\n\tfile_server\n}\n", port, host, b.filesDir(site))
	}
	return []peer{
		{"nginx", "nginx", []string{"-e", "stderr", "-c"}, nginx},
		{"Caddy", "caddy", []string{"run", "--adapter", "caddyfile", "--config"}, caddy},
	}
}
