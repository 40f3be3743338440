apiVersion: v2
name: database
description: The chart whose upgrade and removal the tests compare with Helm's.
version: 1.0.0
