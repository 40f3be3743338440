sub/d.yml
