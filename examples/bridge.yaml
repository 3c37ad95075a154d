version: 7
bridge:
  deployment_mode: clustered
  shutdown_timeout: 40s
  drain_timeout: 30s
  cluster:
    rollout: coordinated
    members: [node-a, node-b, node-c]
    confirm_window: 90s
sessions:
  - {id: plant, kind: mqtt, url: "mqtts://broker:8883", client_id: gdn-plant, queue_limit: 100000, exclusive: true, credentials: "file:plant.cred"}
  - {id: cloud, kind: mqtt, url: "mqtt://cloud:1883", client_id: "gdn-{member}"}
routes:
  - {id: temps, from: {session: plant, topic: "plant/+/temp"}, filter: "has(payload.c) && payload.c > 0.0", to: {session: cloud, topic: "t/{1}"}}
