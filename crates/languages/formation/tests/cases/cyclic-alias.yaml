resources: &all
  A: *all
