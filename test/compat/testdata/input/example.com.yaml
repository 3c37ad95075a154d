# Every object kind and field of the release. The generator adds the keys and secrets.
zone: example.com
records:
  '@':
    NS: [ns.example.com.]
    MX: [{content: 10 ns.example.com., ttl: 3600}]
    TXT: ['v=spf1 -all', 'semicolon; ünïcode']
    CAA: ['0 issue "ca.example.net"']
    HTTPS: ['1 . alpn=h2']
  ns: {A: [192.0.2.1], AAAA: ['2001:db8::1'], SSHFP: [1 1 0123456789abcdef0123456789abcdef01234567]}
  www: {A: [{content: 127.0.0.1, proxied: true}]}
  '*.wild': {CNAME: [www.example.com.]}
  _sip._tcp: {SRV: [1 2 5060 ns.example.com.]}
  child: {NS: [ns.example.net.], DS: [1 13 1 0123456789abcdef0123456789abcdef01234567]}
  moved: {DNAME: [example.net.]}
  alias: {ALIAS: [ns.example.com.]}
  alias4: {ALIAS: [A ns.example.com.]}
  uncached: {A: [{content: 192.0.2.2, zero_ttl: true}], TXT: ['"two" "strings"']}
  other: {PTR: [ns.example.com.], TYPE65280: ['\# 2 abcd']}
rulesets:
  redirect:
    - {description: moved, expression: 'http.path == "/old"', action: redirect, parameters: {location: /new, status: 308, preserve_query: true}}
    - {expression: 'http.path == "/go"', action: redirect, parameters: {location_expression: '"https://www." + zone.name + http.raw_uri', allowed_hosts: [example.net]}}
  transform_request:
    - {expression: 'http.path == "/c"', action: rewrite, parameters: {path_expression: 'trim_prefix(http.path, "/c")', query_expression: http.query}}
    - {expression: 'true', action: set_header, parameters: {name: X-Host, value_expression: http.host}}
    - {expression: 'http.path == "/a"', action: rewrite, parameters: {path: /b, query: c=d}}
    - {expression: 'true', action: set_header, parameters: {name: X-Tier, value: edge}}
  custom:
    - {expression: 'true', action: log, enabled: false}
    - {expression: 'http.path == "/open"', action: allow}
    - {expression: 'http.path == "/free"', action: skip, parameters: {phases: [ratelimit]}}
    - {expression: 'http.path == "/"', action: block, parameters: {status: 451, body: '{}', content_type: application/json}}
    - {expression: 'http.path == "/admin"', action: forward_auth, parameters: {pool: spare, path: /auth, copy_headers: [Remote-User, X-Auth-*]}}
  ratelimit:
    - {expression: 'true', action: rate_limit, parameters: {limit: 100, period: 1m, key: http.path}}
  cache:
    - {expression: 'true', action: cache, parameters: {ttl: 1m, stale_while_revalidate: 2m, stale_if_error: 3m}}
    - {expression: 'http.path == "/me"', action: cache, parameters: {bypass: true}}
  origin:
    - {expression: 'http.path == "/spare"', action: route, parameters: {pool: spare}}
  function:
    - {expression: 'http.path == "/hello"', action: function, parameters: {function: hello}}
  transform_response:
    - {expression: 'true', action: remove_header, parameters: {name: X-Debug}}
    - {expression: 'http.status == 404 && !http.from_file', action: set_header, parameters: {name: X-Missed, value_expression: 'regex_replace(http.cache_status, "^M", "m")'}}
    - {expression: '"cors" in http.query_params', action: set_header, parameters: {name: X-Cors, value: 'on', always: true}}
lists:
  office: {kind: ip, items: [192.0.2.0/24, '2001:db8::/32']}
  hosts: {kind: hostname, items: [a.example.net]}
  words: {kind: string, items: [one, two]}
pools:
  web:
    origins:
      - {name: a, address: '127.0.0.1:1', scheme: https, weight: 3, host_header: a.example.net, sni: b.example.net}
      - {name: b, address: '127.0.0.1:2', scheme: h2c, enabled: false}
    health: {path: /up, interval: 1m, timeout: 7s, healthy_threshold: 4, unhealthy_threshold: 5, expected_status: [204]}
    policy: least_connections
    slow_start: 45s
    max_requests: 321
    timeouts: {connect: 9s, write: 2m, response_header: 3m, stream_idle: 4m, keep_alive: 5m, retry: 6s}
    outlier_detection: {consecutive_failures: 7, failure_status: [500], base_ejection_time: 11s, max_ejection_percent: 33}
  spare:
    origins: [{name: c, address: '127.0.0.1:3'}]
    health: {type: tcp}
    outlier_detection: {enabled: false}
  socket:
    origins: [{name: d, address: 'unix:/srv/fixture/app.sock'}]
  php:
    origins: [{name: e, address: 'unix:/srv/fixture/php.sock', scheme: fastcgi}]
load_balancers:
  www.example.com: {pools: [web], fallback: spare, sticky: {cookie: server, ttl: 2h}}
  direct.example.com: {pools: [spare], dns_only: true, dns_ttl: 45}
  shop.example.com:
    pools: [web]
    redirect_from: [store.example.com]
    https_only: true
    no_cache: true
    buffer: true
    body_limit: 2MiB
    timeouts: {read: 41s, write: 42s}
    error_pages: {'502': <p>Closed</p>}
    auth: {users: {ann: $2a$04$abcdefghijklmnopqrstuuJ1oVzlAvKXFZ0r1QvXqkqJ6s9sQ9F2e}, keep_authorization: true, realm: Shop}
    headers: {request: {X-Tier: shop}, response: {X-Powered-By: ''}, cors: ['https://www.example.com']}
    origin_timeout: 7m
    rewrite_redirects: true
    maintenance: true
    maintenance_exempt: [192.0.2.0/24]
    maintenance_retry_after: 9m
    paths:
      /api: {pool: spare, strip: true, buffer: false, body_limit: 1MiB, public: true}
      /staff: {auth: {pool: spare, path: /auth, copy_headers: [Remote-User], location: 'https://www.example.com/login?to={url}'}}
      /static: {files: {directory: /srv/fixture/static, fallback: origin}, headers: {cors: ['*']}, origin_timeout: 8m}
      /blog: {redirect: 'https://blog.example.net'}
    responses: {/ping: {status: 202, content_type: text/plain, body: pong}, /home: {status: 301, body: /}}
  docs.example.com: {files: {directory: /srv/fixture/docs, fallback: /index.html, clean_urls: true, links: [/srv/fixture/shared]}, ssi: true}
  php.example.com:
    pools: [php]
    php: {root: /srv/fixture/php, static: [/assets], scripts: [/admin], links: [/srv/fixture/shared]}
    paths:
      /wiki: {pool: php, strip: true, php: {root: /srv/fixture/wiki, static: [/skins]}}
  old.example.com: {redirect: 'https://www.example.com'}
cache_policy:
  disabled: true
  default_ttl: 5m
  max_ttl: 1h
  stale_while_revalidate: 10s
  stale_if_error: 20s
  query_mode: exclude
  query_parameters: [utm_source]
  store_set_cookie: true
  heuristic_freshness: true
  status_ttl: {'404': 12s}
  fill_on_head: true
functions:
  hello: {module_file: hello.wasm, memory: 16MiB, timeout: 200ms, output: 1MiB, environment: {MODE: test}}
settings:
  trace_sampling: 7%
  log_sampling: 8%
  version_header: true
  always_https: true
  compression: true
  origin_https: true
  normalize_urls: true
  no_replay: true
  no_compare: true
  no_events: true
  event_client_addresses: true
  fleet_addresses: true
  http3: true
  checks:
    ns: {name: ns.example.com, type: A, answer: 192.0.2.1}
    moved: {url: 'http://www.example.com/old', status: 308, request_headers: 'Accept: text/html', response_headers: 'Location: /'}
  check_interval: 7m
  no_scheduled_checks: true
  hsts: 365d
  hsts_preload: true
  hsts_include_subdomains: true
  tls_min_version: '1.3'
  tls_ciphers: [TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256]
  client_ip_headers: [X-Real-IP]
  trusted_proxies: [198.51.100.0/24]
  error_pages: {'503': <p>Try later</p>}
  soa: {mname: primary.example.net, rname: dns.example.net, refresh: 7001, retry: 701, expire: 700001, minimum: 71, ttl: 1701}
