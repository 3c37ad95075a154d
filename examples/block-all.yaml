# A mistake: every path starts with "/", so the first rule blocks every visitor.
rules:
  - description: block the admin pages
    expression: http.path.startsWith("/")
    action: block
  - description: block wordpress scanners
    expression: http.path.startsWith("/wp-") && !in_list(ip.src, "office")
    action: block
    parameters: {status: 403}
