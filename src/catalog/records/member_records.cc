#include "catalog/records/member_records.h"

#include <algorithm>

#include "catalog/placement/placement.h"
#include "catalog/records/record_json.h"

namespace hansa::catalog {

using json::begin;
using json::decoded;
using json::digest_of;
using json::Fields;
using json::Json;
using json::text_of;

namespace {

// Versions without cluster membership stored an array with the client address first.
void read_addresses(const Json& json, NodeAddresses& out) {
  if (json.is_array()) {
    if (!json.empty()) out.client = json.at(0).get<std::string>();
    if (json.size() > 1) out.peer = json.at(1).get<std::string>();
  } else if (json.is_object()) {
    out.client = json.value("client", "");
    out.peer = json.value("peer", "");
  }
}

Json to_json(const PullCounts& counts) {
  Json json = Json::object();
  for (const auto& [reference, count] : counts) {
    json[reference] = Json::array({count.pulls, count.last_ms, count.measured_ms});
  }
  return json;
}

PullCounts counts_of(const Json& json) {
  PullCounts counts;
  if (!json.is_object()) return counts;
  for (const auto& [reference, count] : json.items()) {
    PullCount& to = counts[reference];
    to.pulls = count.at(0).get<std::uint64_t>();
    to.last_ms = count.at(1).get<std::int64_t>();
    if (count.size() > 2) to.measured_ms = count.at(2).get<std::int64_t>();
  }
  return counts;
}

}  // namespace

std::string_view to_string(NodeRole role) {
  return role == NodeRole::store ? "store" : "unknown";
}

std::string_view to_string(NodeState state) {
  switch (state) {
    case NodeState::active: return "active";
    case NodeState::draining: return "draining";
    case NodeState::gone: return "gone";
    case NodeState::unknown: break;
  }
  return "unknown";
}

NodeRole parse_node_role(std::string_view text) {
  return text == to_string(NodeRole::store) ? NodeRole::store : NodeRole::unknown;
}

NodeState parse_node_state(std::string_view text) {
  for (const NodeState state : {NodeState::active, NodeState::draining, NodeState::gone}) {
    if (text == to_string(state)) return state;
  }
  return NodeState::unknown;
}

std::string NodeRecord::role_name() const {
  return role == NodeRole::unknown ? unknown_role : std::string(to_string(role));
}

std::string NodeRecord::state_name() const {
  return state == NodeState::unknown ? unknown_state : std::string(to_string(state));
}

std::string encode(const NodeRecord& record) {
  Json json = begin(record);
  json["disk"] = record.disk;
  json["boot"] = record.boot;
  json["addresses"] = {{"client", record.addresses.client}, {"peer", record.addresses.peer}};
  json["role"] = record.role_name();
  json["state"] = record.state_name();
  json["version"] = record.version;
  if (record.format != first_format) json["format"] = record.format;
  if (record.drained) json["drained"] = true;
  if (!record.settings.empty()) json["settings"] = record.settings;
  if (!record.attributes.zone.empty()) json["zone"] = record.attributes.zone;
  if (record.attributes.weight != default_weight) json["weight"] = record.attributes.weight;
  return text_of(json);
}

Result<NodeRecord> decode_node(std::string_view value) {
  return decoded<NodeRecord>("node", value, [](Fields& fields, NodeRecord& record) -> Result<void> {
    fields.take("disk", record.disk);
    fields.take("boot", record.boot);
    read_addresses(fields.take_json("addresses"), record.addresses);
    std::string role = record.role_name();
    fields.take("role", role);
    record.role = parse_node_role(role);
    if (record.role == NodeRole::unknown) record.unknown_role = std::move(role);
    std::string state = record.state_name();
    fields.take("state", state);
    record.state = parse_node_state(state);
    if (record.state == NodeState::unknown) record.unknown_state = std::move(state);
    fields.take("drained", record.drained);
    // An older version preserves "drained" as an unknown field even when it reactivates the node.
    record.drained = record.drained && record.state == NodeState::gone;
    fields.take("version", record.version);
    fields.take("format", record.format);
    fields.take("settings", record.settings);
    fields.take("zone", record.attributes.zone);
    fields.take("weight", record.attributes.weight);
    return {};
  });
}

std::string encode(const AliveRecord& record) {
  Json json = begin(record);
  json["boot"] = record.boot;
  json["requests"] = record.requests;
  json["uploads"] = record.uploads;
  json["total"] = record.disk_total;
  json["free"] = record.disk_available;
  json["applied"] = record.applied;
  json["missing"] = record.missing;
  json["missing_bytes"] = record.missing_bytes;
  json["filled_bytes"] = record.filled_bytes;
  if (record.seconds_left) json["seconds_left"] = *record.seconds_left;
  json["sent"] = record.sent;
  json["received"] = record.received;
  if (record.may_leave_at) json["may_leave_at"] = *record.may_leave_at;
  if (record.full) json["full"] = true;
  if (record.surplus != 0) json["surplus"] = record.surplus;
  if (record.surplus_bytes != 0) json["surplus_bytes"] = record.surplus_bytes;
  return text_of(json);
}

Result<AliveRecord> decode_alive(std::string_view value) {
  return decoded<AliveRecord>("liveness lease", value, [](Fields& fields, AliveRecord& record) -> Result<void> {
    fields.take("boot", record.boot);
    fields.take("requests", record.requests);
    fields.take("uploads", record.uploads);
    fields.take("total", record.disk_total);
    fields.take("free", record.disk_available);
    fields.take("applied", record.applied);
    fields.take("missing", record.missing);
    fields.take("missing_bytes", record.missing_bytes);
    fields.take("filled_bytes", record.filled_bytes);
    if (const Json left = fields.take_json("seconds_left"); left.is_number_unsigned()) {
      record.seconds_left = left.get<std::uint64_t>();
    }
    fields.take("sent", record.sent);
    fields.take("received", record.received);
    fields.take("full", record.full);
    fields.take("surplus", record.surplus);
    fields.take("surplus_bytes", record.surplus_bytes);
    if (const Json at = fields.take_json("may_leave_at"); at.is_number_unsigned()) {
      record.may_leave_at = at.get<Revision>();
    }
    return {};
  });
}

std::string encode(const ReplicationWatermark& record) {
  Json json = begin(record);
  json["disk"] = record.disk;
  if (record.number != 0) json["number"] = record.number;
  Json at = Json::array();
  for (const auto& [layout, revision] : record.at) at.push_back(Json::array({layout, revision}));
  json["at"] = std::move(at);
  if (record.exceptions.empty()) return text_of(json);
  Json exceptions = Json::array();
  for (const oci::Digest& digest : record.exceptions) exceptions.push_back(digest.text());
  json["but"] = std::move(exceptions);
  return text_of(json);
}

Result<ReplicationWatermark> decode_watermark(std::string_view value) {
  return decoded<ReplicationWatermark>("replication watermark", value,
                                       [](Fields& fields, ReplicationWatermark& record) -> Result<void> {
                                         fields.take("disk", record.disk);
                                         fields.take("number", record.number);
                                         for (const Json& entry : fields.take_json("at")) {
                                           record.at[entry.at(0).get<std::uint64_t>()] = entry.at(1).get<Revision>();
                                         }
                                         for (const Json& entry : fields.take_json("but")) {
                                           HANSA_TRY(oci::Digest digest, digest_of(entry));
                                           record.exceptions.push_back(std::move(digest));
                                         }
                                         std::ranges::sort(record.exceptions);
                                         return {};
                                       });
}

std::string encode(const PullBatchRecord& record) {
  Json json = begin(record);
  Json repositories = Json::object();
  for (const auto& [name, counts] : record.repositories) repositories[name] = to_json(counts);
  json["repos"] = std::move(repositories);
  return text_of(json);
}

Result<PullBatchRecord> decode_pull_batch(std::string_view value) {
  return decoded<PullBatchRecord>("pull batch", value, [](Fields& fields, PullBatchRecord& record) -> Result<void> {
    const Json repositories = fields.take_json("repos");
    if (!repositories.is_object()) return {};
    for (const auto& [name, counts] : repositories.items()) record.repositories[name] = counts_of(counts);
    return {};
  });
}

std::string encode(const FoldedRecord& record) {
  Json json = begin(record);
  json["batches"] = record.batches;
  return text_of(json);
}

Result<FoldedRecord> decode_folded(std::string_view value) {
  return decoded<FoldedRecord>("folded batches", value, [](Fields& fields, FoldedRecord& record) -> Result<void> {
    fields.take("batches", record.batches);
    return {};
  });
}

std::string encode(const StatsRecord& record) {
  Json json = begin(record);
  json["pulls"] = record.pulls;
  json["last"] = record.last_ms;
  if (record.forgotten_ms != 0) json["forgotten"] = record.forgotten_ms;
  json["of"] = to_json(record.entries);
  return text_of(json);
}

Result<StatsRecord> decode_stats(std::string_view value) {
  return decoded<StatsRecord>("pull statistics", value, [](Fields& fields, StatsRecord& record) -> Result<void> {
    fields.take("pulls", record.pulls);
    fields.take("last", record.last_ms);
    fields.take("forgotten", record.forgotten_ms);
    record.entries = counts_of(fields.take_json("of"));
    return {};
  });
}

bool counts_for_pushes(std::string_view id, const NodeRecord& node, const ClusterLayout& layout) {
  return node.state == NodeState::active && std::ranges::find(layout.members, id) != layout.members.end();
}

bool watermark_covers(std::string_view id, const NodeRecord& node, const ReplicationWatermark& watermark,
                      const ClusterLayout& layout, const oci::Digest& digest, Revision since) {
  if (since == 0 || node.state != NodeState::active || watermark.disk != node.disk) return false;
  const auto at = watermark.at.find(layout.number);
  if (at == watermark.at.end() || at->second < since) return false;
  if (std::ranges::find(layout.members, id) == layout.members.end()) return false;
  if (std::ranges::binary_search(watermark.exceptions, digest)) return false;
  return layout.replicas == all_replicas || Placement(layout).assigns(id, digest);
}

}  // namespace hansa::catalog
