env: prod
root: /srv/estate
host: db.example.com
