// Package host tests the package and the image under systemd and Docker, in an emulated Debian guest
// without a network. The tests take their commands from the manual. Run them with "make test-host".
//
// ONLY selects among these scenarios:
//
//   - Systemd: install, replace nginx, allow another origin, change settings, reboot, cut the
//     power, and restore.
//   - Upgrade: upgrade from 0.5.0 and from 0.7.0 without a terminal, downgrade, and restart.
//   - Compose: serve a container to IPv4 and IPv6 visitors, recreate it, swap its address with
//     another's, change a setting, restore, and run without Compose.
//
// Steps are subtests, as in ONLY='Compose/(serve|restore)'. Include those that set up the site.
// The power cut loses the guest's page cache, but reorders no writes. The guest's clock follows its
// instructions, so a busy machine only makes the run longer.
//
// "make test-pods" runs TestPods, which adds a kubelet to that guest, and tests the Helm chart.
package host
