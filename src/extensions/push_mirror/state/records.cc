#include "extensions/push_mirror/state/records.h"

#include "catalog/records/key_names.h"
#include "catalog/records/record_json.h"

namespace hansa::push_mirror {

void for_fields(Is<RuleRecord> auto& record, auto field) {
  field("started", record.started_ms);
  field.sparse("mapping", record.mapping);
  field.sparse("remapped", record.remapped_at);
  field.sparse("inherited", record.inherited_epoch);
  field("node", record.node);
  field.sparse("error", record.error);
  field.sparse("challenges", record.challenges);
  field.sparse("answered", record.answered_challenges);
  field.sparse("checked", record.checked_ms);
  field.sparse("checksRequested", record.checks_requested);
  field.sparse("checksDone", record.checks_done);
  field.sparse("window", record.window_start_ms);
  field.sparse("recentDeletes", record.recent_deletes);
  field.sparse("holdsDeletes", record.holds_deletes);
}

void for_fields(Is<ItemRecord> auto& record, auto field) {
  field.required("epoch", record.epoch);
  field.required("location", record.location);
  field.sparse("hosted", record.hosted_at);
  field.sparse("shared", record.last_synced);
  field.sparse("sending", record.unconfirmed_writes);
  field.sparse("sent", record.written_by_source);
  field.sparse("forwarded", record.from_other_site);
  field.sparse("manifests", record.synced_manifests);
  field.sparse("seen", record.source_push);
  field.sparse("subject", record.subject);
  field.sparse("purged", record.purged);
  field.sparse("conflict", record.conflict);
  field.sparse("theirs", record.conflicting_value);
  field.sparse("inDoubt", record.in_doubt);
  field.sparse("skipped", record.keeps_target);
  field.sparse("removable", record.delete_approved);
  field.sparse("error", record.error);
  field.sparse("since", record.since_ms);
}

std::string rule_key(std::string_view rule) {
  return std::string(catalog::key_name::push_mirror).append("rule/").append(rule);
}

std::string items_prefix(std::string_view rule) {
  return std::string(catalog::key_name::push_mirror).append("item/").append(rule).append("/");
}

std::string item_key(std::string_view rule, const ItemId& id) {
  return items_prefix(rule) + id.repository.text() + ":" + oci::to_string(id.reference);
}

Result<ItemId> parse_item_key(std::string_view rest) {
  const std::size_t colon = rest.find(':');
  HANSA_TRY(auto repository, oci::RepositoryName::parse(rest.substr(0, colon)));
  HANSA_TRY(auto reference, oci::parse_reference(rest.substr(colon + 1)));
  return ItemId{std::move(repository), std::move(reference)};
}

constinit const catalog::Codec<RuleRecord> RuleRecord::codec = catalog::json::codec<RuleRecord>("push mirror");
constinit const catalog::Codec<ItemRecord> ItemRecord::codec = catalog::json::codec<ItemRecord>("replicated tag");

}  // namespace hansa::push_mirror
