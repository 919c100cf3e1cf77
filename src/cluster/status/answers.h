// The answers of `hansa cluster status` and `may-stop`. Sizes are in bytes. See base/answer.h.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/answer.h"
#include "catalog/jobs/answers.h"
#include "cluster/status/peer_answers.h"
#include "cluster/status/space_answers.h"

namespace hansa::answers {

struct MemberShare {
  static constexpr const char* about = "What is assigned to the member, if each blob has a number of replicas.";
  std::uint64_t blobs = 0;
  std::uint64_t bytes = 0;
};
void for_fields(Is<MemberShare> auto& self, auto field) {
  field("blobs", self.blobs);
  field("bytes", self.bytes);
}

struct MemberDownloads {
  static constexpr const char* about = "As of the member's last heartbeat. Zero and false for a member that is down.";
  std::uint64_t running = 0;
  std::uint64_t waiting = 0;
  std::uint64_t cut = 0;
  std::uint64_t pending_bytes = 0;
  bool link_full = false;
  bool short_of_cpu = false;
};
void for_fields(Is<MemberDownloads> auto& self, auto field) {
  field("running", self.running);
  field("waiting", self.waiting, {"For their first byte or for their turn on a paced link."});
  field("cut", self.cut, {"Those that ended before their last byte since the member started."});
  field("pending_bytes", self.pending_bytes, {"What the member still has to send to clients and peers."});
  field("link_full", self.link_full, {"It has more to send than its link carries. This is not a fault."});
  field("short_of_cpu", self.short_of_cpu, {"A shortage of CPU time delays its requests."});
}

struct MemberWatermark {
  static constexpr const char* about = "The member has all blobs up to this revision, apart from the exceptions.";
  static constexpr std::size_t max_digests = 20;
  std::uint64_t layout = 0;
  std::uint64_t revision = 0;
  std::uint64_t exceptions = 0;
  std::vector<std::string> exception_digests = {};
  bool full = false;
};
void for_fields(Is<MemberWatermark> auto& self, auto field) {
  field("layout", self.layout);
  field("revision", self.revision);
  field("exceptions", self.exceptions);
  field("exception_digests", self.exception_digests, {.max = MemberWatermark::max_digests});
  field("full", self.full, {"The member is alive, and has reached the revision of the newest layout."});
}

struct MemberRepair {
  std::uint64_t pending = 0;
  bool scanning = false;
  std::uint64_t pending_bytes = 0;
  std::uint64_t fetched_bytes = 0;
  std::uint64_t surplus = 0;
  std::uint64_t surplus_bytes = 0;
  std::optional<std::uint64_t> seconds_left = {};
};
void for_fields(Is<MemberRepair> auto& self, auto field) {
  field("pending", self.pending);
  field("scanning", self.scanning, {"More blobs may be missing."});
  field("pending_bytes", self.pending_bytes);
  field("fetched_bytes", self.fetched_bytes);
  field("surplus", self.surplus);
  field("surplus_bytes", self.surplus_bytes);
  field("seconds_left", self.seconds_left);
}

struct Member {
  std::string id = {};
  std::string name = {};
  std::string url = {};
  std::string peer = {};
  std::string role = {};
  std::string state = {};
  bool alive = false;
  std::optional<bool> ready = {};
  std::string unready_reason = {};
  std::map<std::string, std::string> faults = {};
  std::vector<std::string> slow = {};
  std::string slow_reason = {};
  std::map<std::string, double> latencies_ms = {};
  std::string version = {};
  std::uint64_t format = 0;
  std::uint64_t disk_total = 0;
  std::uint64_t disk_available = 0;
  std::uint64_t requests = 0;
  std::uint64_t uploads = 0;
  std::uint64_t sent = 0;
  std::uint64_t received = 0;
  MemberDownloads downloads = {};
  std::uint64_t applied = 0;
  std::uint64_t lag = 0;
  bool may_stop = false;
  std::string may_stop_reason = {};
  // The rest is absent on a bucket. An empty inner optional is written as null.
  std::optional<bool> in_layout = {};
  std::optional<std::string> zone = {};
  std::optional<std::uint64_t> weight = {};
  std::optional<bool> disk_full = {};
  std::optional<std::optional<MemberShare>> share = {};
  std::optional<std::optional<MemberWatermark>> watermark = {};
  std::optional<MemberRepair> repair = {};
};
void for_fields(Is<Member> auto& self, auto field) {
  field("id", self.id);
  field("name", self.name);
  field("url", self.url);
  field("peer", self.peer);
  field("role", self.role);
  field("state", self.state);
  field("alive", self.alive);
  field("ready", self.ready, {"Whether its /readyz succeeds, or null if a live member does not report it."});
  field("unready_reason", self.unready_reason);
  field("faults", self.faults, {"The error of each health check that it fails."});
  field("slow", self.slow, {"The resources in which it is much slower than the others."});
  field("slow_reason", self.slow_reason);
  field("latencies_ms", self.latencies_ms, {"The median time of its own probes, by resource. It may be empty."});
  field("version", self.version);
  field("format", self.format, {"The newest format that the member supports."});
  field("disk_total", self.disk_total, {"In bytes."});
  field("disk_available", self.disk_available, {"In bytes."});
  field("requests", self.requests);
  field("uploads", self.uploads);
  field("sent", self.sent, {"In bytes."});
  field("received", self.received, {"In bytes."});
  field("downloads", self.downloads);
  field("applied", self.applied, {"The revision of the member's view."});
  field("lag", self.lag, {"In revisions."});
  field("may_stop", self.may_stop);
  field("may_stop_reason", self.may_stop_reason);
  field.sparse("in_layout", self.in_layout);
  field.sparse("zone", self.zone);
  field.sparse("weight", self.weight);
  field.sparse("disk_full", self.disk_full, {"The member takes no new replicas."});
  field.sparse("share", self.share);
  field.sparse("watermark", self.watermark);
  field.sparse("repair", self.repair);
}

struct Layout {
  std::uint64_t number = 0;
  std::vector<std::string> members = {};
  Json replicas = {};
  std::uint64_t write_copies = 0;
  std::uint64_t revision = 0;
};
void for_fields(Is<Layout> auto& self, auto field) {
  const auto number_or_all = [](Schemas&) {
    return parse_json(R"({"oneOf": [{"type": "integer"}, {"type": "string", "enum": ["all"]}]})");
  };
  field("number", self.number);
  field("members", self.members, {"The members that store blobs."});
  field("replicas", self.replicas, {.about = "How many members store each blob.", .shape = number_or_all});
  field("write_copies", self.write_copies, {"The replicas that a push needs."});
  field("revision", self.revision);
}

struct SettingDrift {
  std::string rule = {};
  std::vector<std::vector<std::string>> groups = {};
};
void for_fields(Is<SettingDrift> auto& self, auto field) {
  field("rule", self.rule);
  field("groups", self.groups, {"The ids of the members. Those of one group have the same value."});
}

struct MetadataStatus {
  static constexpr const char* about =
      "The state of the metadata store. It is empty on a single node. Its fields depend on the store.";
  std::optional<bool> reachable = {};
  std::optional<std::uint64_t> applied = {};
  std::optional<std::uint64_t> target = {};
  std::optional<bool> loading = {};
  std::optional<std::uint64_t> loaded_keys = {};
  std::optional<std::string> alarm = {};
  std::string kind = {};
  // Only for etcd.
  std::optional<std::string> version = {};
  std::optional<std::uint64_t> db_size = {};
  std::optional<bool> out_of_space = {};
  // Only for a commit log.
  std::optional<std::string> location = {};
  std::optional<std::uint64_t> entry = {};
  std::optional<std::string> checkpoint = {};
  std::optional<std::uint64_t> format = {};
  std::optional<std::uint64_t> common_format = {};
  // Only on disks.
  std::optional<std::uint64_t> blobs_pending = {};
  std::optional<std::uint64_t> watermark_exceptions = {};
};
void for_fields(Is<MetadataStatus> auto& self, auto field) {
  field.sparse("reachable", self.reachable);
  field.sparse("applied", self.applied, {"The revision of the view of this node."});
  field.sparse("target", self.target, {"The revision that the view has to reach."});
  field.sparse("loading", self.loading);
  field.sparse("loaded_keys", self.loaded_keys);
  field.sparse("alarm", self.alarm, {"Empty without an alarm."});
  field.sparse("kind", self.kind, {"Only on a bucket: log or etcd."});
  field.sparse("version", self.version, {"Of etcd."});
  field.sparse("db_size", self.db_size, {"Of etcd, in bytes."});
  field.sparse("out_of_space", self.out_of_space);
  field.sparse("location", self.location, {"Of the commit log."});
  field.sparse("entry", self.entry, {"The last entry of the log that the view shows."});
  field.sparse("checkpoint", self.checkpoint, {"The name of the newest one, or empty."});
  field.sparse("format", self.format, {"The format in which the cluster writes the log."});
  field.sparse("common_format", self.common_format, {"The newest format that all nodes support."});
  field.sparse("blobs_pending", self.blobs_pending);
  field.sparse("watermark_exceptions", self.watermark_exceptions);
}

struct Voter {
  std::string member = {};
  std::string node = {};
  std::string name = {};
  bool learner = false;
  bool responds = false;
  bool leader = false;
  std::uint64_t applied = 0;
};
void for_fields(Is<Voter> auto& self, auto field) {
  field("member", self.member, {"Its id in etcd."});
  field("node", self.node);
  field("name", self.name);
  field("learner", self.learner);
  field("answers", self.responds);
  field("leader", self.leader);
  field("applied", self.applied, {"The Raft index."});
}

struct Voters {
  static constexpr const char* about =
      "The state of the managed etcd. It is empty without one, and before the first poll.";
  std::optional<std::uint64_t> wanted = {};
  std::optional<std::vector<Voter>> members = {};
  std::optional<std::vector<std::string>> degraded = {};
};
void for_fields(Is<Voters> auto& self, auto field) {
  field.sparse("wanted", self.wanted);
  field.sparse("members", self.members);
  field.sparse("degraded", self.degraded);
}

struct BucketStore {
  std::string name = {};
  std::string location = {};
  bool reachable = false;
};
void for_fields(Is<BucketStore> auto& self, auto field) {
  field("name", self.name);
  field("location", self.location);
  field("reachable", self.reachable);
}

struct BucketStatus {
  static constexpr const char* about = "Replaces layout, voters, balancing and the counts of blobs on a bucket.";
  std::vector<BucketStore> stores = {};
  std::uint64_t cache_bytes = 0;
  std::uint64_t cache_limit = 0;
};
void for_fields(Is<BucketStatus> auto& self, auto field) {
  field("stores", self.stores);
  field("cache_bytes", self.cache_bytes);
  field("cache_limit", self.cache_limit);
}

struct MemberTraffic {
  static constexpr const char* about = "Bytes per second for each step, oldest first. Null is an unknown step.";
  std::string id = {};
  std::vector<std::optional<std::uint64_t>> sent = {};
  std::vector<std::optional<std::uint64_t>> received = {};
};
void for_fields(Is<MemberTraffic> auto& self, auto field) {
  field("id", self.id);
  field("sent", self.sent);
  field("received", self.received);
}

struct RecentTraffic {
  static constexpr const char* about = "The throughput of each member in the last ten minutes.";
  std::int64_t step_seconds = 0;
  std::vector<MemberTraffic> members = {};
};
void for_fields(Is<RecentTraffic> auto& self, auto field) {
  field("step_seconds", self.step_seconds);
  field("members", self.members);
}

struct CacheNode {
  std::string site = {};
  std::string url = {};
  std::string credential = {};
  std::string version = {};
  std::uint64_t cache_bytes = 0;
  std::uint64_t cache_limit = 0;
  std::uint64_t hits = 0;
  std::uint64_t misses = 0;
  std::uint64_t store_bytes = 0;
  std::uint64_t peer_bytes = 0;
  std::uint64_t unstored_size = 0;
  std::map<std::string, std::string> problems = {};
};
void for_fields(Is<CacheNode> auto& self, auto field) {
  field("site", self.site);
  field("url", self.url);
  field("credential", self.credential, {"The id of its credential."});
  field("version", self.version);
  field("cache_bytes", self.cache_bytes);
  field("cache_limit", self.cache_limit);
  field("hits", self.hits);
  field("misses", self.misses);
  field("store_bytes", self.store_bytes, {"Bytes of blobs from the registry since the node started."});
  field("peer_bytes", self.peer_bytes, {"Bytes of blobs from other cache nodes since the node started."});
  field("unstored_size", self.unstored_size,
        {"The size of the latest blob within an hour for which the cache was too small, or 0."});
  field.sparse("problems", self.problems,
               {"The text of each problem of the node, by the problem's name. `degraded` summarizes them."});
}

struct LastBackup {
  std::int64_t age_seconds = 0;
  std::uint64_t generation = 0;
};
void for_fields(Is<LastBackup> auto& self, auto field) {
  field("age_seconds", self.age_seconds);
  field("generation", self.generation);
}

struct ClusterStatus {
  std::string cluster = {};
  std::string self = {};
  std::uint64_t revision = 0;
  std::uint64_t format = 0;
  std::string health = {};
  std::vector<std::string> degraded = {};
  std::vector<SettingDrift> drift = {};
  std::optional<std::string> read_only = {};
  std::vector<Member> members = {};
  MetadataStatus metadata = {};
  std::vector<Job> jobs = {};
  RecentTraffic history = {};
  std::optional<BucketStatus> bucket = {};
  std::vector<AvoidedPeer> avoided_peers = {};
  // These are absent on a bucket.
  std::optional<Layout> layout = {};
  std::optional<std::uint64_t> under_replicated_blobs = {};
  std::optional<std::uint64_t> unavailable_blobs = {};
  std::optional<bool> counting_blobs = {};
  std::optional<Voters> voters = {};
  std::optional<std::vector<std::string>> balancing = {};
  // Extensions set these, through Endpoints::status.
  std::optional<LastBackup> last_backup = {};
  std::vector<std::string> retention_waits = {};
  std::vector<std::string> upstream_pauses = {};
  std::vector<std::string> stale_tags = {};
  std::optional<std::vector<CacheNode>> cache_nodes = {};
  std::vector<MissingCacheNode> missing_cache_nodes = {};
  std::optional<Space> space = {};
};
void for_fields(Is<ClusterStatus> auto& self, auto field) {
  field("cluster", self.cluster);
  field("self", self.self, {"The id of the responding node."});
  field("revision", self.revision, {"The newest known metadata revision."});
  field("format", self.format, {"The format of the registry's data."});
  field("health", self.health, {.choices = "healthy degraded down"});
  field("degraded", self.degraded, {"The current problems."});
  field("drift", self.drift, {"The settings that differ between members."});
  field.sparse("read_only", self.read_only, {"The reason. Present while the registry is read-only."});
  field("members", self.members);
  field("metadata", self.metadata);
  field("jobs", self.jobs, {"The background jobs of the node that answers."});
  field("history", self.history);
  field.sparse("bucket", self.bucket);
  field.sparse("layout", self.layout);
  field.sparse("under_replicated_blobs", self.under_replicated_blobs);
  field.sparse("unavailable_blobs", self.unavailable_blobs);
  field.sparse("counting_blobs", self.counting_blobs, {"More blobs may be unavailable than have been counted so far."});
  field.sparse("voters", self.voters);
  field.sparse("balancing", self.balancing, {"The clients that are not redirected to some members."});
  field.sparse("last_backup", self.last_backup, {"The last complete backup. Absent if there has been none."});
  field.sparse("retention_waits", self.retention_waits, {"Present if reviewPushOrder is needed."});
  field.sparse("upstream_pauses", self.upstream_pauses,
               {"Present while this node holds back requests to an upstream."});
  field.sparse("stale_tags", self.stale_tags, {"The first repositories whose tags no longer follow an upstream."});
  field.sparse("cache_nodes", self.cache_nodes, {"The running cache nodes. Absent if there is no credential for any."});
  field.sparse("space", self.space);
  field.sparse("avoidedPeers", self.avoided_peers,
               {.about = "One entry for each avoided peer and cause. An entry does not affect `health` by itself."});
  field.sparse("missingCacheNodes", self.missing_cache_nodes,
               {.about = "The cache nodes that have stopped reporting within the last hour without announcing it."});
}

struct MayStop {
  std::string id = {};
  std::string name = {};
  bool may_stop = false;
  std::string reason = {};
  std::string warning = {};
};
void for_fields(Is<MayStop> auto& self, auto field) {
  field("id", self.id);
  field("name", self.name);
  field("may_stop", self.may_stop);
  field("reason", self.reason);
  field("warning", self.warning, {"A drawback of a stop that is allowed. It is usually empty."});
}

}  // namespace hansa::answers
