#include "extensions/mirror/periodic/report.h"

#include <algorithm>
#include <utility>

#include "extensions/mirror/periodic/report_json.h"

namespace hansa::mirror::periodic {

void Tally::add(const Tally& other) {
  repositories += other.repositories;
  copied += other.copied;
  unchanged += other.unchanged;
  skipped += other.skipped;
  failed += other.failed;
  fetched_bytes += other.fetched_bytes;
  retry = retry || other.retry;
  for (const std::string& error : other.errors) {
    if (errors.size() < max_listed_failures && std::ranges::count(errors, error) == 0) errors.push_back(error);
  }
}

Json round_to_json(const std::optional<RoundSummary>& round) {
  if (!round) return nullptr;
  const Tally& tally = round->tally;
  return {{"startedMs", round->started_ms}, {"finishedMs", round->finished_ms},    {"repositories", tally.repositories},
          {"copied", tally.copied},         {"unchanged", tally.unchanged},        {"skipped", tally.skipped},
          {"failed", tally.failed},         {"fetchedBytes", tally.fetched_bytes}, {"retry", tally.retry},
          {"errors", tally.errors}};
}

std::optional<RoundSummary> round_from_json(const Json& json) {
  if (json.is_null()) return std::nullopt;
  RoundSummary round;
  json.at("startedMs").get_to(round.started_ms);
  json.at("finishedMs").get_to(round.finished_ms);
  json.at("repositories").get_to(round.tally.repositories);
  json.at("copied").get_to(round.tally.copied);
  json.at("unchanged").get_to(round.tally.unchanged);
  json.at("skipped").get_to(round.tally.skipped);
  json.at("failed").get_to(round.tally.failed);
  json.at("fetchedBytes").get_to(round.tally.fetched_bytes);
  json.at("retry").get_to(round.tally.retry);
  json.at("errors").get_to(round.tally.errors);
  return round;
}

std::string to_json(const std::vector<UpstreamStatus>& upstreams) {
  Json list = Json::array();
  for (const UpstreamStatus& upstream : upstreams) {
    const Usage& usage = upstream.usage;
    list.push_back({{"name", upstream.name},
                    {"onDemand", upstream.on_demand},
                    {"pollIntervalMs", upstream.poll_interval_ms},
                    {"last", round_to_json(upstream.last)},
                    {"running", round_to_json(upstream.running)},
                    {"nextMs", upstream.next_ms},
                    {"usage",
                     {{"bytes", usage.bytes},
                      {"manifests", usage.manifests},
                      {"limit", usage.limit},
                      {"keptBytes", usage.kept_bytes},
                      {"limitCanBeMet", usage.limit_can_be_met()},
                      {"partial", usage.partial}}}});
  }
  return json_line({{"upstreams", std::move(list)}});
}

Result<std::vector<UpstreamStatus>> status_from_json(std::string_view text) {
  try {
    const Json json = Json::parse(text);
    std::vector<UpstreamStatus> upstreams;
    for (const Json& item : json.at("upstreams")) {
      UpstreamStatus& upstream = upstreams.emplace_back();
      item.at("name").get_to(upstream.name);
      item.at("onDemand").get_to(upstream.on_demand);
      item.at("pollIntervalMs").get_to(upstream.poll_interval_ms);
      upstream.last = round_from_json(item.at("last"));
      upstream.running = round_from_json(item.at("running"));
      item.at("nextMs").get_to(upstream.next_ms);
      const Json& usage = item.at("usage");
      usage.at("bytes").get_to(upstream.usage.bytes);
      usage.at("manifests").get_to(upstream.usage.manifests);
      usage.at("limit").get_to(upstream.usage.limit);
      usage.at("keptBytes").get_to(upstream.usage.kept_bytes);
      usage.at("partial").get_to(upstream.usage.partial);
    }
    return upstreams;
  } catch (const Json::exception& error) {
    return make_error(ErrorCode::invalid, std::string("the server's sync status is malformed: ") + error.what());
  }
}

}  // namespace hansa::mirror::periodic
