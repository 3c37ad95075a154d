#!/bin/bash
# Creates what the manual expects of a cluster: a restricted namespace, volumes, and an application of two pods.
set -e
kubectl create namespace guardyn
kubectl label namespace guardyn pod-security.kubernetes.io/enforce=restricted
kubectl create namespace team
for n in {0..9}; do
	cat <<END
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: volume-$n}
spec:
  capacity: {storage: 10Gi}
  accessModes: [ReadWriteOnce]
  local: {path: /srv/volumes/$n}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}}
END
done | kubectl create -f -
kubectl create -f - <<END
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: team}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      terminationGracePeriodSeconds: 5 # the server ignores SIGTERM, so it drains for this long
      containers:
        - name: web
          image: registry.example.com/app:1
          command: [/bin/busybox, httpd, -f, -p, "8000", -h, /srv]
          readinessProbe: {httpGet: {path: /, port: 8000}, periodSeconds: 3, timeoutSeconds: 10}
END
