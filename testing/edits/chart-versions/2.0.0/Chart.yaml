apiVersion: v2
name: database
description: The chart whose upgrade and removal the tests compare with Helm's.
version: 2.0.0
