# Only a parent chart reads this, with "condition: guardyn.enabled".
enabled: true

image:
  # Required: the registry that you have pushed the image of "make dist" to.
  repository: ""
  # The default is the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# The name of a Secret with these keys. Each pod gets only those that it needs.
#   database-url      postgres://…
#   signing-key       from gdn keys generate
#   public-keys       its public key, or several separated by commas
#   secret-identity   the file from gdn keys identity --out
#   secret-recipient  its recipient
secret: guardyn

# The private ranges that origins may use, such as the cluster's Service range. A headless Service needs the pod range.
allowedOrigins: []
# An upgrade that removes a range from allowedOrigins must name it here.
dropOrigins: []

control:
  replicas: 2
  # Recreate lets the migration run, which waits until the older control planes have stopped. Nodes
  # keep serving meanwhile. RollingUpdate works only if the release does not change the schema.
  strategy: Recreate
  # Setting an address enables automatic certificates, and accepts the CA's terms.
  acmeEmail: ""
  # The name of a kubernetes.io/tls Secret for the API, with the CA in ca.crt. The certificate must
  # cover RELEASE-control.NAMESPACE.svc. Without it, the API uses plain HTTP inside the cluster.
  tlsSecret: ""
  # Further variables, as in a container's env.
  env: []
  # Enough for about 10,000 small zones. See "Memory" in docs/operations/performance.md.
  resources:
    requests: {cpu: 100m, memory: 256Mi}
  maxUnavailable: 1
  # The rest are as in a pod. Like env and resources, they also apply to the migration.
  nodeSelector: {}
  tolerations: []
  affinity: {}
  # These replace the default, which prefers to put the pods on different machines. Each needs a labelSelector.
  topologySpreadConstraints: []
  priorityClassName: ""
  # An existing account. Its token is not mounted.
  serviceAccountName: ""
  podAnnotations: {}
  podLabels: {}
  # These fields replace those of the default, which runs as user 65532. An empty string removes a field.
  podSecurityContext: {}
  # Further volumes, such as one with the database's private CA, and where to mount them.
  extraVolumes: []
  extraVolumeMounts: []

node:
  replicas: 3
  # The name of a Secret with a token from gdn node add for each pod. Its keys are the pods' names.
  tokenSecret: guardyn-nodes
  # The addresses of the Service below, which DNS returns for proxied names.
  addresses: []
  # Turn this off if another provider serves your DNS.
  dns: true
  # Passes UDP port 443 to the nodes, for the zones that use HTTP/3. Turning it on later needs a
  # server-side apply.
  http3: true
  env: []
  # Enough for a full cache of the default size, and about 1,000 small zones.
  resources:
    requests: {cpu: 250m, memory: 600Mi}
  maxUnavailable: 1
  # These are described under control.
  nodeSelector: {}
  tolerations: []
  affinity: {}
  topologySpreadConstraints: []
  priorityClassName: ""
  serviceAccountName: ""
  podAnnotations: {}
  podLabels: {}
  podSecurityContext: {}
  extraVolumes: []
  extraVolumeMounts: []
  storage:
    # Changing the size or the class later takes extra steps. See "Upgrade" in docs/operations/containers.md.
    size: 10Gi
    # The default is the cluster's default class.
    className: ""
    # The part of the volume for buffered request bodies. Keep it well below the size.
    buffers: 4GiB
  service:
    type: LoadBalancer
    annotations: {}
    # Local preserves the client's address, which rules and rate limits need.
    externalTrafficPolicy: Local
    # These are as in a Service. The defaults are the cluster's.
    loadBalancerClass: ""
    ipFamilyPolicy: ""

serviceMonitor:
  # This needs the Prometheus Operator.
  enabled: false
  labels: {}
