# The same as example.json.
distSpecVersion: 1.1.1
storage:
  rootDirectory: data
http:
  address: 127.0.0.1
  port: 8080
  realm: registry
log:
  level: info
  output: ""
