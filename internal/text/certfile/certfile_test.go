package certfile

import (
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/guardyn-edge/guardyn/test/support/testcert"
	"github.com/guardyn-edge/guardyn/test/support/testtext"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func armor(kind, der string) string {
	return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: []byte(der)}))
}

func TestLoadPair(t *testing.T) {
	rootCA := testcert.New(testcert.Authority("root"), nil)
	middleCA := testcert.New(testcert.Authority("middle"), rootCA)
	server := testcert.New(testcert.Server("leaf"), middleCA)
	leafDER, middleDER, rootDER := string(server.Leaf.Raw), string(middleCA.Leaf.Raw), string(rootCA.Leaf.Raw)
	keyDER := string(must(x509.MarshalPKCS8PrivateKey(server.Key)))
	leaf, middle, root := armor("CERTIFICATE", leafDER), armor("CERTIFICATE", middleDER), armor("CERTIFICATE", rootDER)
	key, padding := armor("PRIVATE KEY", keyDER), strings.Repeat("\x00", 40)
	type files struct{ cert, key, problem string }
	tests := map[string]files{
		"reversed":           {root + middle + leaf, key, ""},
		"repeated":           {leaf + root + leaf + middle, key, ""},
		"DER":                {middleDER + rootDER + leafDER, keyDER, ""},
		"joined":             {strings.TrimSpace(leaf) + middle + root, strings.ReplaceAll(key, "\n", "\n  "), ""},
		"joined with a mark": {leaf + middle + "\uFEFF" + root, key, "byte order mark"},
		"no leaf":            {middle + root, key, "does not match"},
		"swapped":            {key, leaf, "swapped"},
		"truncated":          {root + leaf[:100], key, "truncated"},
		"request":            {armor("CERTIFICATE REQUEST", "x"), key, "signing request"},
		"encrypted":          {leaf, armor("ENCRYPTED PRIVATE KEY", "x"), "openssl pkey"},
		"encrypted DER":      {leaf, "\x30\x08\x30\x03\x06\x01\x2a\x04\x01x", "openssl pkey"},
		"PKCS#12":            {"\x30\x80\x02\x01\x03" + padding, key, "openssl pkcs12"},
		"PKCS#12 key":        {leaf, "\x30\x82\x01\x00\x02\x01\x03" + padding, "openssl pkcs12"},
		"PKCS#7":             {armor("PKCS7", "x"), key, "openssl pkcs7"},
	}
	for name, data := range testtext.Encodings(middle + key + "a note\n" + leaf + root) {
		tests["combined "+name] = files{string(data), string(data), ""}
	}
	write := func(data string) string {
		path := filepath.Join(t.TempDir(), "file")
		return must(path, os.WriteFile(path, []byte(data), 0o600))
	}
	for name, tt := range tests {
		pair, err := LoadPair(write(tt.cert), write(tt.key), MaxBytes)
		if tt.problem != "" {
			if err == nil || !strings.Contains(err.Error(), tt.problem) {
				t.Errorf("%s: got %v, want %q", name, err, tt.problem)
			}
		} else if err != nil || pair.Damage != nil || string(Encode(pair.Chain)) != leaf+middle+root {
			t.Errorf("%s: got %v, %v; want the chain in order", name, pair, err)
		}
	}
}
