#include "sim/workloads/scale_report.h"

#include <charconv>
#include <cmath>
#include <cstdio>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "sim/workloads/scale_run.h"

namespace hansa::sim {
namespace {

constexpr std::size_t reference_nodes = 10;
constexpr double max_share_deviation = 0.15;
// A rate may exceed that of the small cluster by this factor, plus an allowance for rates that are close to zero.
constexpr double max_rate_growth = 1.5;
constexpr double allowed_messages = 1;
constexpr double allowed_bytes = 200;
constexpr std::size_t max_status_bytes_per_member = 4096;  // Includes ten minutes of traffic history.

struct RateRow {
  std::string_view label;
  Flow flow;
  double FlowRate::* figure;
  bool bounded = true;  // The rate must not grow with the cluster.
};
constexpr RateRow rate_rows[] = {
    {"Heartbeats", Flow::heartbeats, &FlowRate::messages},
    {"Heartbeats, bytes", Flow::heartbeats, &FlowRate::bytes},
    {"Probes of client URLs", Flow::url_probes, &FlowRate::messages},
    {"Peer calls for blobs", Flow::blob_calls, &FlowRate::messages},
    {"Other peer calls", Flow::other_calls, &FlowRate::messages, false},
    {"Other peer calls, busiest node", Flow::other_calls, &FlowRate::most_messages, false},
    {"Metadata requests", Flow::metadata_requests, &FlowRate::messages},
    {"Metadata requests, bytes", Flow::metadata_requests, &FlowRate::bytes},
    {"Commits among them", Flow::commits, &FlowRate::messages},
    {"Revisions received from etcd", Flow::feed, &FlowRate::messages},
    {"Revisions received from etcd, bytes", Flow::feed, &FlowRate::bytes},
};

double rate_in(const FlowRates& rates, const RateRow& row) {
  return rates[std::to_underlying(row.flow)].*row.figure;
}

std::string rounded(double value) {
  char text[32];
  std::snprintf(text, sizeof text, "%.*f", value == 0 || value >= 100 ? 0 : value >= 1 ? 1 : 2, value);
  return text;
}

std::string in_milliseconds(io::Duration duration) {
  return rounded(std::chrono::duration<double, std::milli>(duration).count()) + " ms";
}

std::string in_percent(double share) {
  return std::to_string(std::lround(100 * share)) + " %";
}

void print_rates(const ScaleFigures& small, const ScaleFigures& large) {
  std::printf("| Per node and second | %zu idle | %zu idle | %zu under load | %zu under load |\n", small.nodes,
              large.nodes, small.nodes, large.nodes);
  std::puts("|---|---:|---:|---:|---:|");
  for (const RateRow& row : rate_rows) {
    std::string line = "| " + std::string(row.label) + " |";
    double sum = 0;
    for (const FlowRates* rates : {&small.idle, &large.idle, &small.loaded, &large.loaded}) {
      line += " " + rounded(rate_in(*rates, row)) + " |";
      sum += rate_in(*rates, row);
    }
    if (sum > 0) std::puts(line.c_str());
  }
}

void print_totals(const ScaleFigures& small, const ScaleFigures& large) {
  std::printf("\n| Cluster | %zu nodes | %zu nodes |\n|---|---:|---:|\n", small.nodes, large.nodes);
  const auto row = [&](const char* label, const std::function<std::string(const ScaleFigures&)>& cell) {
    std::printf("| %s | %s | %s |\n", label, cell(small).c_str(), cell(large).c_str());
  };
  row("From the last start until it is healthy", [](const auto& one) { return in_milliseconds(one.formed_in); });
  row("One status: bytes", [](const auto& one) { return std::to_string(one.status_bytes); });
  row("One status: CPU time, measured", [](const auto& one) { return in_milliseconds(one.status_cpu); });
  row("One status: requests to others", [](const auto& one) { return std::to_string(one.status_requests); });
  row("One write under read leases: peer calls", [](const auto& one) { return std::to_string(one.write_calls); });
  row("One write under read leases: time", [](const auto& one) { return in_milliseconds(one.write_time); });
  if (!small.balance || !large.balance) return;
  row("Blobs pushed", [](const auto& one) { return std::to_string(one.balance->blobs); });
  row("Their replicas on one node", [](const auto& one) {
    return std::to_string(one.balance->fewest_files) + " to " + std::to_string(one.balance->most_files);
  });
  row("A node's share of many blobs, against the mean", [](const auto& one) {
    return in_percent(one.balance->least_share) + " to " + in_percent(one.balance->largest_share);
  });
}

std::vector<std::string> exceeded_limits(const ScaleFigures& small, const ScaleFigures& large) {
  std::vector<std::string> out = small.violations;
  out.insert(out.end(), large.violations.begin(), large.violations.end());
  for (const RateRow& row : rate_rows) {
    const double allowance = row.figure == &FlowRate::bytes ? allowed_bytes : allowed_messages;
    for (const auto phase : {&ScaleFigures::idle, &ScaleFigures::loaded}) {
      const double limit = rate_in(small.*phase, row) * max_rate_growth + allowance;
      if (!row.bounded || rate_in(large.*phase, row) <= limit) continue;
      out.push_back("\"" + std::string(row.label) + "\" grows with the cluster: " +
                    rounded(rate_in(large.*phase, row)) + " is more than " + rounded(limit));
    }
  }
  if (large.status_requests > 0) out.emplace_back("a status asks other nodes or the metadata service");
  if (large.status_bytes > max_status_bytes_per_member * large.nodes) out.emplace_back("the status is too large");
  // A commit log sends the entry to every node in addition.
  if (large.write_calls > 3 * large.nodes) out.emplace_back("a write makes more than three peer calls per node");
  if (large.balance && (large.balance->least_share < 1 - max_share_deviation ||
                        large.balance->largest_share > 1 + max_share_deviation)) {
    out.push_back("a node's share differs from the mean by more than " + in_percent(max_share_deviation));
  }
  return out;
}

std::optional<ScaleOptions> read_scale_options(std::span<char* const> arguments) {
  ScaleOptions options;
  for (std::size_t i = 0; i < arguments.size(); ++i) {
    const std::string_view option = arguments[i];
    if (option == "--bucket" || option == "--trace") {
      (option == "--bucket" ? options.bucket : options.verbose) = true;
      continue;
    }
    if (++i == arguments.size()) return std::nullopt;
    const std::string_view text = arguments[i];
    std::uint32_t number = 0;
    if (std::from_chars(text.begin(), text.end(), number).ptr != text.end() || number == 0) return std::nullopt;
    if (option == "--nodes" && number % scale_zones == 0) {
      options.nodes = number;
    } else if (option == "--seconds") {
      options.window = std::chrono::seconds(number);
    } else {
      return std::nullopt;
    }
  }
  return options;
}

}  // namespace

int run_scale_command(std::span<char* const> arguments) {
  const auto options = read_scale_options(arguments);
  if (!options) {
    std::fprintf(stderr,
                 "usage: hansa_sim --scale [--bucket] [--nodes N] [--seconds N] [--trace]\n"
                 "The number of nodes must be a multiple of %zu.\n",
                 scale_zones);
    return 2;
  }
  ScaleOptions reference = *options;
  reference.nodes = reference_nodes;
  const ScaleFigures small = measure_scale(reference);
  const ScaleFigures large = measure_scale(*options);
  print_rates(small, large);
  print_totals(small, large);
  const auto exceeded = exceeded_limits(small, large);
  for (const std::string& text : exceeded) std::printf("failed: %s\n", text.c_str());
  return exceeded.empty() ? 0 : 1;
}

}  // namespace hansa::sim
