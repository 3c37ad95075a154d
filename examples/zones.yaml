# Two zones in one file, for gdn sync.
zone: example.com
sites:
  www:
    origins: http://192.0.2.10:3000
    redirect_from: example.com
---
zone: example.org
records:
  '@':
    MX: [10 mail.example.net.]
