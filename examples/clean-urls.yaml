rules:
  - expression: http.path.matches("^/docs/[^.]*[^./]$")
    action: rewrite
    parameters: {path_expression: 'http.path + ".html"'}
