sub/e.yaml
