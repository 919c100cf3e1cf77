# The dynamic configuration that traefik.yml reads.
tls:
  certificates:
    - certFile: /etc/ssl/hansa/registry.crt
      keyFile: /etc/ssl/hansa/registry.crt.key
http:
  routers:
    hansa:
      rule: Host(`registry.example`)
      entryPoints: [registry]
      tls: {}
      middlewares: [hansa-retry]
      service: hansa
  middlewares:
    hansa-retry:
      retry: {attempts: 3}
  services:
    hansa:
      loadBalancer:
        serversTransport: hansa
        # A stopping member fails this check for cluster.stopDelay (5 s), which the default interval of 30 s misses.
        healthCheck: {path: /readyz, interval: 1s, timeout: 2s}
        servers:
          - url: https://node1.example:5000
          - url: https://node2.example:5000
          - url: https://node3.example:5000
  serversTransports:
    hansa:
      rootCAs: [/etc/ssl/hansa/members-ca.crt]
      maxIdleConnsPerHost: 200
      forwardingTimeouts: {dialTimeout: 2s, responseHeaderTimeout: 60s}
