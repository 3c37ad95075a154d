rules:
  - description: cache fingerprinted assets for a day
    expression: http.path.startsWith("/assets/")
    action: cache
    parameters: {ttl: 24h, stale_while_revalidate: 1h}
  - description: bypass the cache for logged-in users
    expression: http.cookies["session"] != ""
    action: cache
    parameters: {bypass: true}
