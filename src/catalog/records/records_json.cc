// JSON encoding of the records in records.h.
#include <utility>

#include "catalog/records/record_json.h"
#include "catalog/records/records.h"

namespace hansa::catalog {

void for_fields(Is<RepositoryRecord> auto& record, auto field) {
  field("created", record.created_ms);
  Json settings = record.settings.empty() ? Json() : parse_json(record.settings);
  if (!settings.is_object()) settings = nullptr;
  field.sparse("settings", settings, nullptr);
  if constexpr (field.reads) {
    if (settings.is_object() && !settings.empty()) record.settings = format_json(settings);
  }
}

constinit const Codec<RepositoryRecord> RepositoryRecord::codec = json::codec<RepositoryRecord>("repository");

void for_fields(Is<RunningPushRecord> auto& record, auto field) {
  field("lastArrival", record.last_arrival);
  field.sparse("lostPart", record.lost_part);
  field.sparse("lostPartNeededMs", record.lost_part_needed_ms);
}

constinit const Codec<RunningPushRecord> RunningPushRecord::codec = json::codec<RunningPushRecord>("running push");

auto for_items(Is<ReferenceItem> auto& item) {
  return std::tie(item.kind, item.descriptor.digest, item.descriptor.size, item.descriptor.media_type);
}

void for_fields(Is<ManifestRecord> auto& record, auto field) {
  field("mt", record.media_type);
  field("size", record.size);
  field.sparse("at", record.artifact_type);
  field.sparse("buildCache", record.is_build_cache);
  field.sparse("subject", record.subject);
  field.sparse("alone", record.alone);
  field.sparse("listed", record.listed);
  field.sparse("confirmed", record.confirmed);
  field.sparse("body", record.details_in_body);
  field.sparse("ann", record.annotations);
  field.sparse("when", record.pushed_ms);
  field.sparse("by", record.pushed_by);
  field.sparse("pushed", record.pushed_mod);
  field.sparse("from", record.upstream);
  field.sparse("refs", record.references);
  field.sparse("firstBy", record.first_credential);
  field.sparse("first", record.first_pushed_ms);
  field.sparse("created", record.created_ms);
  field.sparse("createdBy", record.created_by);
  bool index = record.kind == oci::ManifestKind::index;
  field.sparse("index", index);
  if constexpr (field.reads) record.kind = index ? oci::ManifestKind::index : oci::ManifestKind::image;
}

static Result<void> check_stored_manifest(const ManifestRecord& record) {
  for (const ReferenceItem& item : record.references) {
    if (item.kind > ReferenceKind::foreign) return json::damaged("manifest", "unknown reference");
  }
  return {};
}

constinit const Codec<ManifestRecord> ManifestRecord::codec =
    json::codec<ManifestRecord, check_stored_manifest>("manifest");

// The field "was" is a record of its own, with its operation id and unknown fields.
void for_fields(Is<ManifestTombstone> auto& record, auto field) {
  field.sparse("swept", record.swept);
  field.sparse("possiblePart", record.was_possible_part);
  field.sparse("state", record.state, TombstoneState::recent);
  field.sparse("deleted", record.deleted_mod);
}

static std::string write_tombstone(const ManifestTombstone& record, std::string_view operation) {
  Json object = with_fields(json::begin(operation, record.extra), record);
  object["was"] = with_fields(json::begin(record.manifest.operation, record.manifest.extra), record.manifest);
  return format_json(object);
}

static Result<ManifestTombstone> read_tombstone(std::string_view value) {
  Json object = parse_json(value);
  Json was;
  if (object.contains("was")) {
    was = std::move(object["was"]);
    object.erase("was");
  }
  HANSA_TRY(auto record, json::decode_parsed<ManifestTombstone>("manifest tombstone", std::move(object)));
  HANSA_TRY(record.manifest, json::decode_parsed<ManifestRecord>("manifest tombstone", std::move(was)));
  HANSA_RETURN_IF_ERROR(check_stored_manifest(record.manifest));
  return record;
}

constinit const Codec<ManifestTombstone> ManifestTombstone::codec{"manifest tombstone", write_tombstone,
                                                                  read_tombstone};

void for_fields(Is<Marker> auto&, auto) {}

constinit const Codec<Marker> Marker::codec = json::codec<Marker>("marker");

void for_fields(Is<TagRecord> auto& record, auto field) {
  field.required("d", record.digest);
  field("mt", record.media_type);
  field.sparse("when", record.pushed_ms);
  field.sparse("by", record.pushed_by);
  field.sparse("pushed", record.pushed_mod);
  field.sparse("from", record.upstream);
  field.sparse("imported", record.imported_from);
  field.sparse("conflict", record.conflict);
  field.sparse("kept", record.kept);
}

constinit const Codec<TagRecord> TagRecord::codec = json::codec<TagRecord>("tag");

void for_fields(Is<LinkRecord> auto& record, auto field) {
  field("size", record.size);
  field.sparse("deleted", record.gone);
  field.sparse("replicas", record.on);
  field.sparse("from", record.upstream);
}

constinit const Codec<LinkRecord> LinkRecord::codec = json::codec<LinkRecord>("link");

auto for_items(Is<TickEntry> auto& entry) {
  return std::tie(entry.number, entry.mod, entry.wall_ms, entry.measured_ms);
}

void for_fields(Is<TickRecord> auto& record, auto field) {
  field("n", record.number);
  field("wall", record.wall_ms);
  field("len", record.length_ms);
  field("measured", record.measured_ms);
  field("past", record.past);
}

constinit const Codec<TickRecord> TickRecord::codec = json::codec<TickRecord>("tick");

auto for_items(Is<MemberAttributes> auto& member) {
  return std::tie(member.zone, member.weight);
}

void for_fields(Is<ClusterLayout> auto& record, auto field) {
  field("n", record.number);
  field("members", record.members);
  field("previous", record.previous);
  field("r", record.replicas);
  field("w", record.write_copies);
  field.sparse("attributes", record.attributes);
  field.sparse("previous_attributes", record.previous_attributes);
  field.sparse("assigned_since", record.assigned_since);
  field.sparse("planned_at", record.planned_at);
  field.sparse("previous_r", record.previous_replicas, all_replicas);
}

constinit const Codec<ClusterLayout> ClusterLayout::codec = json::codec<ClusterLayout>("layout");

std::string encode_operation_id(std::string_view operation) {
  return Marker::codec.write({}, operation);
}

bool written_by(std::string_view value, std::string_view operation) {
  const Json object = parse_json(value);
  return find_json_string(object, "op") == operation || find_json_string(json_member(object, "was"), "op") == operation;
}

}  // namespace hansa::catalog
