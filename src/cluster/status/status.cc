#include "cluster/status/status.h"

#include <algorithm>

#include "base/json.h"
#include "catalog/plan/format_plan.h"
#include "catalog/plan/read_only.h"
#include "cluster/membership/members.h"
#include "cluster/membership/own_record.h"
#include "cluster/speed/speed_rule.h"

namespace hansa::cluster {
namespace {

Json object_of(const std::string& text) {
  Json json = parse_json(text);
  return json.is_object() ? json : Json::object();
}

Json watermark_of(const StatusInput& input, const MemberFigures& member) {
  if (!member.watermark) return nullptr;
  Json json = {{"layout", 0}, {"revision", 0}};
  if (!member.watermark->at.empty()) {
    const auto& [layout, revision] = *member.watermark->at.rbegin();
    json["layout"] = layout;
    json["revision"] = revision;
  }
  json["exceptions"] = member.watermark->exceptions.size();
  Json digests = Json::array();
  for (const oci::Digest& digest : member.watermark->exceptions) {
    if (digests.size() == shown_digests) break;
    digests.push_back(digest.text());
  }
  json["exception_digests"] = std::move(digests);
  json["full"] = member.state.alive && is_full(input, member);
  return json;
}

Json repair_of(const MemberFigures& member) {
  const MemberLoad load = member.state.alive ? member.state.load : MemberLoad();
  return {{"pending", load.missing},
          {"scanning", member.state.alive && member.scanning},
          {"pending_bytes", load.missing_bytes},
          {"fetched_bytes", load.backfilled_bytes},
          {"surplus", load.surplus},
          {"surplus_bytes", load.surplus_bytes},
          {"seconds_left", load.seconds_left ? Json(*load.seconds_left) : Json(nullptr)}};
}

Json downloads_of(const MemberFigures& member) {
  const io::Backlog backlog = member.state.alive ? member.backlog : io::Backlog();
  return {{"running", backlog.running},
          {"waiting", backlog.waiting},
          {"cut", member.state.alive ? member.cut_downloads : 0},
          {"pending_bytes", backlog.bytes_to_go},
          {"link_full", backlog.is_link_full()}};
}

Json share_of(const StatusInput& input, const std::string& id) {
  if (input.layout.replicas == catalog::all_replicas || input.blobs.shares.empty()) return nullptr;
  const auto found = input.blobs.shares.find(id);
  const Share share = found == input.blobs.shares.end() ? Share() : found->second;
  return {{"blobs", share.blobs}, {"bytes", share.bytes}};
}

Json faults_of(const MemberFigures& member) {
  Json out = Json::object();
  if (!member.condition) return out;
  for (const auto& [ability, state] : member.condition->abilities) {
    if (!state.error.empty()) out[std::string(to_string(ability))] = state.error;
  }
  return out;
}

Json slow_resources_of(const MemberFigures& member) {
  Json out = Json::array();
  for (const auto& [resource, others] : member.speed.slow) out.push_back(kind_of(resource).name);
  return out;
}

Json member_of(const StatusInput& input, const MemberFigures& member) {
  const MemberState& state = member.state;
  const MayStop stop = may_stop(state.id.value(), input);
  return {{"id", state.id.value()},
          {"name", input.names.of(state.id.value())},
          {"url", state.record.addresses.client},
          {"peer", state.record.addresses.peer},
          {"role", state.record.role_name()},
          {"state", state.record.state_name()},
          {"alive", state.alive},
          {"ready", member.condition ? Json(member.condition->ready)
                    : state.alive    ? Json(nullptr)
                                     : Json(false)},
          {"unready_reason", member.condition ? member.condition->reason : std::string()},
          {"faults", faults_of(member)},
          {"slow", slow_resources_of(member)},
          {"slow_reason", slow_cause(member.speed)},
          {"in_layout", state.in_layout},
          {"zone", state.record.attributes.zone},
          {"weight", state.record.attributes.weight},
          {"share", share_of(input, state.id.value())},
          {"disk_full", state.load.full},
          {"version", state.record.version},
          {"format", state.record.format},
          {"disk_total", state.load.disk_total},
          {"disk_available", state.load.disk_available},
          {"requests", state.load.requests},
          {"uploads", state.load.uploads},
          {"sent", state.load.sent},
          {"received", state.load.received},
          {"downloads", downloads_of(member)},
          {"applied", state.load.applied},
          {"lag", input.newest - std::min(input.newest, state.load.applied)},
          {"watermark", watermark_of(input, member)},
          {"repair", repair_of(member)},
          {"may_stop", stop.may},
          {"may_stop_reason", input.names.in_text(stop.reason)}};
}

Json problems_of(const StatusInput& input) {
  Json out = Json::array();
  for (const std::string& sentence : degraded(input)) out.push_back(input.names.in_text(sentence));
  return out;
}

Json voters_of(const StatusInput& input) {
  Json voters = object_of(input.voters);
  if (!voters.contains("members")) return voters;
  for (Json& voter : voters["members"]) voter["name"] = input.names.of(voter.value("node", ""));
  for (Json& sentence : voters["degraded"]) sentence = input.names.in_text(sentence.get<std::string>());
  return voters;
}

Json drift_of(const StatusInput& input) {
  Json out = Json::array();
  for (const Drift& one : drift(input)) out.push_back({{"rule", one.rule}, {"groups", one.groups}});
  return out;
}

Json rates_of(const TrafficHistory::Rates& rates) {
  Json out = Json::array();
  for (const auto& rate : rates) out.push_back(rate ? Json(*rate) : Json(nullptr));
  return out;
}

Json history_of(const StatusInput& input) {
  Json members = Json::array();
  for (const auto& member : input.history) {
    members.push_back({{"id", member.id}, {"sent", rates_of(member.sent)}, {"received", rates_of(member.received)}});
  }
  const auto step = std::chrono::duration_cast<std::chrono::seconds>(history_step);
  return {{"step_seconds", step.count()}, {"members", std::move(members)}};
}

// Replaces the fields about replicas and voters, which a cluster on a bucket does not have.
void describe_bucket(Json& status, const std::string& bucket) {
  status["bucket"] = object_of(bucket);
  for (const char* field :
       {"layout", "under_replicated_blobs", "unavailable_blobs", "counting_blobs", "voters", "balancing"})
    status.erase(field);
  for (Json& member : status["members"]) {
    for (const char* field : {"in_layout", "watermark", "repair", "zone", "weight", "share", "disk_full"})
      member.erase(field);
    member["role"] = "stateless";
  }
}

Result<MemberFigures> figures_of(catalog::Snapshot& view, catalog::Member entry, const catalog::ClusterLayout& layout) {
  MemberFigures figures;
  HANSA_TRY(figures.state, member_state(view, std::move(entry), layout));
  if (figures.state.watermark) figures.watermark = *figures.state.watermark;
  HANSA_TRY(const AliveHints hints, read_hints(view, figures.state.id.value()));
  figures.scanning = hints.scanning;
  return figures;
}

}  // namespace

Result<StatusInput> status_input(catalog::Snapshot& view, std::string cluster, std::string self) {
  StatusInput input;
  input.cluster = std::move(cluster);
  input.self = std::move(self);
  input.newest = view.revision();
  HANSA_TRY(input.format, catalog::format_of(view));
  HANSA_TRY(input.read_only, catalog::read_only_reason(view));
  HANSA_TRY(auto layout, view.layout());
  if (layout) {
    input.layout = std::move(layout->record);
    input.layout_mod = layout->mod;
  }
  HANSA_TRY(auto nodes, view.nodes());
  for (auto& entry : nodes) {
    input.names.add(entry.id, entry.record);
    if (entry.record.state == catalog::NodeState::gone) continue;
    HANSA_TRY(MemberFigures figures, figures_of(view, std::move(entry), input.layout));
    // This node's view is newer than the revision that it last published.
    if (figures.state.id.value() == input.self) figures.state.load.applied = view.revision();
    input.members.push_back(std::move(figures));
  }
  if (input.members.size() == 1 && input.members[0].state.id.value() == input.self) input.members[0].state.alive = true;
  return input;
}

std::string status_json(const StatusInput& input) {
  Json members = Json::array();
  for (const auto& member : input.members) members.push_back(member_of(input, member));
  const std::uint64_t replicas = input.layout.replicas;
  Json out = {{"cluster", input.cluster},
              {"self", input.self},
              {"members", std::move(members)},
              {"layout",
               {{"number", input.layout.number},
                {"members", input.layout.members},
                {"replicas", replicas == catalog::all_replicas ? Json("all") : Json(replicas)},
                {"write_copies", input.layout.write_copies},
                {"revision", input.layout_mod}}},
              {"revision", input.newest},
              {"format", input.format},
              {"health", to_string(health_of(input))},
              {"under_replicated_blobs", under_replicated_blobs(input)},
              {"unavailable_blobs", unavailable_blobs(input)},
              {"counting_blobs", may_have_uncounted_losses(input)},
              {"degraded", problems_of(input)},
              {"drift", drift_of(input)},
              {"balancing", input.balancing},
              {"metadata", object_of(input.metadata)},
              {"voters", voters_of(input)},
              {"jobs", parse_json(input.jobs)},
              {"history", history_of(input)}};
  if (input.read_only) out["read_only"] = *input.read_only;
  if (input.bucket) describe_bucket(out, *input.bucket);
  return format_json(out);
}

}  // namespace hansa::cluster
