#!/bin/bash
# Gives a new guest a certificate, a password file and the pages of its origins.
set -e
live=/etc/letsencrypt/live/www.example.com
mkdir -p $live /srv/app/{static,admin,reports,cgi-bin}
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90 -subj /CN=test \
	-addext subjectAltName=DNS:www.example.com,DNS:app.example.com,IP:192.0.2.1 \
	-out $live/fullchain.pem -keyout $live/privkey.pem
cp $live/fullchain.pem /etc/ssl/certs/ca-certificates.crt
echo "admin:$(openssl passwd -apr1 secret)" >/etc/nginx/htpasswd
for dir in . static admin reports; do
	echo page >/srv/app/$dir/index.html
done
cat >/srv/app/cgi-bin/client <<'END'
#!/bin/busybox sh
printf 'Content-Type: text/plain\r\n\r\nclient %s.' "$HTTP_X_FORWARDED_FOR"
END
chmod +x /srv/app/cgi-bin/client
echo 'nameserver 192.0.2.1' >/etc/resolv.conf
ln -s /mnt/dist dist

# The manual's settings name no CA, and the default is a public one.
mkdir /etc/systemd/system/guardyn-standalone.service.d
cat >/etc/systemd/system/guardyn-standalone.service.d/ca.conf <<'END'
[Service]
Environment=GUARDYN_ACME_DIRECTORY=https://192.0.2.1:14000/dir
END
