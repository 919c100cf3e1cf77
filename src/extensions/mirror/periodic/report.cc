#include "extensions/mirror/periodic/report.h"

#include <algorithm>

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

void for_fields(Is<Usage> auto& usage, auto field) {
  field("bytes", usage.bytes);
  field("manifests", usage.manifests);
  field("limit", usage.limit);
  field("keptBytes", usage.kept_bytes);
  field("partial", usage.partial);
  if constexpr (!field.reads) {
    const bool can_be_met = usage.limit_can_be_met();
    field("limitCanBeMet", can_be_met);
  }
}

void for_fields(Is<UpstreamStatus> auto& upstream, auto field) {
  field("name", upstream.name);
  field("onDemand", upstream.on_demand);
  field("pollIntervalMs", upstream.poll_interval_ms);
  field("last", upstream.last);
  field("running", upstream.running);
  field("nextMs", upstream.next_ms);
  field("usage", upstream.usage);
}

std::string to_json(const std::vector<UpstreamStatus>& upstreams) {
  return format_json({{"upstreams", json_of(upstreams)}});
}

Result<std::vector<UpstreamStatus>> status_from_json(std::string_view text) {
  std::vector<UpstreamStatus> upstreams;
  if (read_json(json_member(parse_json(text), "upstreams"), upstreams, Strictness::complete)) return upstreams;
  return make_error(ErrorCode::invalid, "the server's sync status is malformed");
}

}  // namespace hansa::mirror::periodic
