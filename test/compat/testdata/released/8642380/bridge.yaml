# Every field of a released bridge document. It is validated, never run.
version: 4
bridge:
  deployment_mode: clustered
  shutdown_timeout: 50s
  drain_timeout: 20s
  log_level: warn
  cluster: {rollout: coordinated, members: [a, b], confirm_window: 2m, soak: 15s, deadline: 3m}
sessions:
  - id: plant
    kind: mqtt
    url: mqtts://plant.example.com:8883
    credentials: file:plant.cred
    tls: {ca: 'file:ca.pem', certificate: 'file:cert.pem', key: 'file:key.pem', server_name: broker.example.com, alpn: [mqtt]}
    failover_urls: ['mqtts://spare.example.com:8883']
    will: {topic: 'bridges/{member}', payload: offline, online: online, qos: 2, retain: true}
    no_local: true
    client_id: plant
    clean_start: false
    session_expiry: 2h
    keep_alive: 45s
    exclusive: true
    queue_limit: 5000
    publish_rate: 500
    connect_interval: 2s
  - {id: legacy, kind: mqtt, url: 'mqtt://legacy.example.com', protocol: '3.1.1', qos2_window: 7}
  - {id: events, kind: nats, url: 'nats://events.example.com', domain: hub, inbox_prefix: _BRIDGE}
  - {id: hook, kind: http, listen: '127.0.0.1:8099'}
routes:
  - id: readings
    from: {session: plant, topic: plant/+/temp, qos: 2, share: bridge}
    filter: payload.c > 0.0
    transform: {properties: {set: {line: '{1}'}, remove: [debug]}, payload: payload.c}
    to: {session: plant, topic: 'out/{1}', qos: 2, retain: set}
    in_flight: 9
    health_margin: 3%
    dead_letter: {session: legacy, topic: dead}
  - id: alarms
    from: {session: plant, topic: alarms/#}
    transform: {properties: {remove: [gdn-origin]}}
    to: {session: events, topic: 'alarms.{1}', escape: true}
  - id: orders
    from: {session: events, topic: orders.*, stream: ORDERS, start: new}
    to: {session: hook, topic: 'orders/{1}'}
    dead_letter: {file: 'file:dead.jsonl'}
  - id: returns
    from: {session: events, topic: returns.*, stream: RETURNS, consumer: returns}
    to: {session: legacy, topic: 'returns/{1}'}
