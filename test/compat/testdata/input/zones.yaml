zone: example.com
records:
  '@':
    TXT: [first]
---
zone: example.org
records:
  '@':
    MX: [10 mail.example.net.]
