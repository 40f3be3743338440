stage: prod
cidr: 10.2.0.0/16
skipZones: [us-east-1e]
