zone: example.com
records:
  '@':
    TXT: [first]
---
zone: example.org
ignore_certificates: ['*.example.org']
records:
  '@':
    MX: [10 mail.example.net.]
