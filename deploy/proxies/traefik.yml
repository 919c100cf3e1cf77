# The static configuration of Traefik 3 in front of a Hansa cluster. traefik-routes.yml is the other half.
# docs/how-to/run-behind-a-proxy.md says what to adapt.
global:
  checkNewVersion: false
entryPoints:
  registry:
    address: ":443"
    transport:
      respondingTimeouts:
        # This limits a whole request, so the default of 60 s ends every long upload. Hansa ends a stalled one.
        readTimeout: 24h
providers:
  file:
    filename: /etc/traefik/traefik-routes.yml
