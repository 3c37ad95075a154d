// Package host tests the package and the image under systemd and Docker, in an emulated Debian guest
// without a network. The tests take their commands from the manual. Run them with "make test-host".
package host
