# gdn rules set example.com transform_response examples/transform-response.yaml
rules:
  - expression: "true"
    action: set_header
    parameters: {name: X-Frame-Options, value: SAMEORIGIN}
  - expression: "true"
    action: remove_header
    parameters: {name: Demo-Origin}
