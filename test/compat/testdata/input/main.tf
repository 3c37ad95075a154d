# Every resource and data source of the release, in spellings that the control plane rewrites.

terraform {
  required_providers {
    guardyn = { source = "guardyn.local/guardyn/guardyn" }
  }
}

resource "guardyn_zone" "it" {
  name = "Example.com."
}

resource "guardyn_record_set" "it" {
  zone     = guardyn_zone.it.name
  name     = "Mail"
  type     = "aaaa"
  contents = ["2001:DB8:0::1", "2001:db8::1"]
  ttl      = 300
}

resource "guardyn_record_set" "ns" {
  zone     = guardyn_zone.it.name
  name     = "@"
  type     = "NS"
  contents = ["NS1.example.net."]
}

resource "guardyn_record_set" "txt" {
  zone     = guardyn_zone.it.name
  name     = "note.example.com."
  type     = "TXT"
  contents = ["\"café\""]
  ttl      = 0
}

resource "guardyn_site" "it" {
  zone       = guardyn_zone.it.name
  host       = "Shop"
  origins    = ["127.0.0.1:1"]
  tls        = "none"
  cache      = false
  body_limit = "1024KiB"
  paths      = { "/admin/" = { auth = { users = { ann = "$2a$04$abcdefghijklmnopqrstuuJ1oVzlAvKXFZ0r1QvXqkqJ6s9sQ9F2e" } } } }

  request_headers = { x-tier = "edge" }
  origin_timeout  = "300s"

  ssi                     = true
  maintenance_exempt      = ["192.0.2.1/32"]
  maintenance_retry_after = "120s"
}

resource "guardyn_site" "php" {
  zone        = guardyn_zone.it.name
  host        = "php"
  tls         = "none"
  php         = ["unix:/proc/self/cwd/www/php.sock"]
  php_root    = "/proc/self/cwd/www/app"
  php_static  = ["/assets"]
  php_scripts = ["/admin"]
}

resource "guardyn_list" "it" {
  zone  = guardyn_zone.it.name
  name  = "banned"
  kind  = "ip"
  items = ["192.0.2.9", "192.0.2.1/32"]
}

resource "guardyn_ruleset" "it" {
  zone  = guardyn_zone.it.name
  phase = "custom"
  rules = [{ description = "first", expression = "http.path=='/old'", action = "block", parameters = { status = 403 }, enabled = true }]
}

resource "guardyn_pool" "it" {
  zone    = guardyn_zone.it.name
  name    = "app"
  origins = [{ name = "b", address = "127.0.0.1:1", weight = 1 }, { name = "a", address = "127.0.0.1:1", enabled = false }]
  health  = {}
  tls     = { certificate = file("cert.pem"), private_key = file("key.pem") }
}

resource "guardyn_load_balancer" "it" {
  zone   = guardyn_zone.it.name
  host   = "app"
  pools  = [guardyn_pool.it.name]
  sticky = { ttl = "7d" }
}

resource "guardyn_cache_policy" "it" {
  zone        = guardyn_zone.it.name
  default_ttl = "60s"
  query_mode  = "all"
  status_ttl  = { "404" = "60s" }
}

resource "guardyn_tls_host" "it" {
  zone        = guardyn_zone.it.name
  host        = "www"
  certificate = file("cert.pem")
  private_key = file("key.pem")
}

resource "guardyn_function" "it" {
  zone   = guardyn_zone.it.name
  name   = "hello"
  module = filebase64("hello.wasm")
}

resource "guardyn_settings" "it" {
  zone         = guardyn_zone.it.name
  log_sampling = "5%"
  compression  = false

  check_interval = "300s"
}

resource "guardyn_dnssec" "it" {
  zone = guardyn_zone.it.name
}

resource "guardyn_tsig_key" "it" {
  zone  = guardyn_zone.it.name
  name  = "Transfer."
  allow = ["transfer"]
}

data "guardyn_name_servers" "it" {
  zone = guardyn_record_set.ns.zone
}

data "guardyn_node_addresses" "it" {
  zone = guardyn_zone.it.name
}

data "guardyn_ds_record" "it" {
  zone = guardyn_dnssec.it.zone
}
