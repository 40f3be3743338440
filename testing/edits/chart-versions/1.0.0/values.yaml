image: database-1
