image: database-2
