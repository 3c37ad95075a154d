version: 1
sessions:
  - id: plant
    kind: mqtt
    url: mqtt://127.0.0.1:11883
    client_id: plant-bridge
    clean_start: false
    session_expiry: 24h
    queue_limit: 100000
  - id: cloud
    kind: mqtt
    url: mqtt://127.0.0.1:11884
    client_id: plant-bridge
    clean_start: false
    session_expiry: 24h
    queue_limit: 100000
routes:
  - id: temps
    from: {session: plant, topic: "plant/+/temp"}
    filter: has(payload.c) && payload.c > 0.0
    to: {session: cloud, topic: "temps/{1}"}
    dead_letter: {file: "file:dead.jsonl"}
