#include "config/key_rows.h"

namespace hansa::config::rows {

// clang-format off: one row per key
const std::array<Key, 37> cluster_rows =
  {{
    {"cluster", object, built, "", "Settings for running several nodes as one registry"},
    {"cluster.node", object, built, "", "Addresses of this member"},
    {"cluster.node.url", text, built, "",
     "URL at which clients reach this member, http(s)://host:port; default: from http.address and http.port"},
    {"cluster.node.peer", text, built, "",
     "Address at which other members reach this one, host:port; default: the host of url and http.port + 1"},
    {"cluster.node.listen", text, built, "",
     "IP address to bind for member traffic; default: the host of peer, or all addresses if that is a name"},
    {"cluster.metadata", object, built, "", "The etcd that stores the cluster's metadata"},
    {"cluster.metadata.etcd", object, built, "", "Use an external etcd that you operate"},
    {"cluster.metadata.etcd.endpoints", texts, built, "", "Client addresses of the etcd servers; required"},
    {"cluster.metadata.etcd.prefix", text, built, "hansa/", "Prefix of all keys that Hansa writes"},
    {"cluster.metadata.etcd.username", text, built, "", "User name, if etcd requires authentication"},
    {"cluster.metadata.etcd.password", text, built, "", "Password of the etcd user"},
    {"cluster.metadata.etcd.quota", integer, built, "2147483648",
     "The value of etcd's --quota-backend-bytes; pushes are refused at 80 % of it"},
    {"cluster.metadata.etcd.tls", object, built, "", "TLS settings for connections to etcd"},
    {"cluster.metadata.etcd.tls.cert", text, built, "", "Client certificate file (PEM)"},
    {"cluster.metadata.etcd.tls.key", text, built, "", "Private key file of the client certificate (PEM)"},
    {"cluster.metadata.etcd.tls.cacert", text, built, "", "CA file for verifying etcd's certificates (PEM)"},
    {"cluster.metadata.managed", object, built, "",
     "Settings of the etcd that Hansa runs itself when no external etcd is configured"},
    {"cluster.metadata.managed.binary", text, built, "/usr/bin/etcd", "Path of the etcd executable"},
    {"cluster.metadata.managed.dataDir", text, built, "",
     "Data directory of etcd, preferably on its own disk; default: <root>/etcd"},
    {"cluster.metadata.managed.clientPort", integer, built, "5379", "Port on which etcd serves the members"},
    {"cluster.metadata.managed.peerPort", integer, built, "5380", "Port for traffic between the etcd servers"},
    {"cluster.metadata.managed.voters", integer, built, "3", "Number of members that run etcd: 3 or 5"},
    {"cluster.metadata.managed.quota", integer, built, "2147483648",
     "Maximum size of the metadata in bytes; pushes are refused at 80 % of it"},
    {"cluster.metadata.managed.snapshotInterval", duration, built, "1h",
     "Interval between metadata snapshots; 0 disables them"},
    {"cluster.route", text, built, "redirect",
     "How blobs are served: redirect (to the least loaded member), proxy, or local (by the member that got the "
     "request)"},
    {"cluster.limits", object, built, "", "Limits on background replication between members"},
    {"cluster.limits.backfillRate", integer, built, "0",
     "Maximum rate of background replication in bytes per second; 0 means unlimited"},
    {"cluster.limits.backfillConcurrency", integer, built, "4", "Number of concurrent background transfers, 1 to 64"},
    {"cluster.maxStaleness", duration, built, "1h",
     "How long pulls are served from local metadata while the metadata store is unreachable"},
    {"cluster.stopDelay", duration, built, "5s", "How long a member keeps serving after SIGTERM while /readyz fails"},
    {"cluster.members", texts, built, "",
     "host:port of all members, as in zot; not needed, and it does not create a cluster"},
    {"cluster.hashKey", text, built, "",
     "Shared secret of 16 characters, identical on all members; unused on a bucket"},
    {"cluster.secretFile", text, built, "",
     "File with a secret that all nodes on a bucket share, so that reading the bucket does not reveal their keys"},
    {"cluster.tls", object, built, "", "TLS between members with your own certificates"},
    {"cluster.tls.cert", text, built, "", "Certificate file of this member (PEM)"},
    {"cluster.tls.key", text, built, "", "Private key file of this member (PEM)"},
    {"cluster.tls.cacert", text, built, "", "CA file for verifying the members' certificates (PEM)"},
}};
// clang-format on

}  // namespace hansa::config::rows
