version: 1
sessions:
  - {id: plant, kind: mqtt, url: "mqtt://127.0.0.1:11883"}
  - {id: cloud, kind: mqtt, url: "mqtt://127.0.0.1:11884"}
routes:
  - id: temps
    from: {session: plant, topic: "plant/+/temp"}
    to: {session: cloud, topic: "temps/{1}"}
