package host

import "os"

// Instance returns a readable process identifier: the host name and listen address.
func Instance(listens string) string {
	name, err := os.Hostname()
	if err != nil {
		name = "gdn"
	}
	return name + " " + listens
}
