version: 1
sessions:
  - {id: plant, kind: mqtt, url: "mqtt://127.0.0.1:11883", client_id: plant-bridge, queue_limit: 100000}
  - {id: cloud, kind: mqtt, url: "mqtt://127.0.0.1:11884", client_id: plant-bridge, queue_limit: 100000}
routes:
  - id: temps
    from: {session: plant, topic: "plant/+/temp"}
    to: {session: cloud, topic: "temps/{1}"}
    in_flight: 100
  - id: commands
    from: {session: cloud, topic: "commands/+"}
    to: {session: plant, topic: "plant/{1}/command"}
    in_flight: 100
