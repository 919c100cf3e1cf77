// hansa_sim runs a simulated workload for a range of seeds: on one node (the default), on a cluster (--cluster), on a
// cluster whose responses are compared with a reference registry (--oracle), on a cluster that is checked for memory
// growth (--memory), on a cluster with a number of replicas (--placement), or on stateless nodes with a bucket
// (--bucket). --list runs the seeds listed in a file such as sim/regressions.txt. --scale measures a large cluster
// instead (workloads/scale_report.h). --busy adds writers that meet at one record (workloads/busy_writers.h).
//
// For each failing seed it prints the violations and the command that reproduces them. It also minimises the first
// failure, or every failure with --minimise. tools/seeds.py and tools/mutants.py parse the summary and the "seed N:"
// lines.
#include <algorithm>
#include <charconv>
#include <cstdio>
#include <cstring>
#include <fstream>
#include <iterator>
#include <sstream>
#include <string>
#include <string_view>
#include <vector>

#include "sim/seed_run.h"
#include "sim/workloads/scale_report.h"

namespace {

using hansa::sim::Outcome;
using hansa::sim::SeedRun;
using hansa::sim::Workload;

constexpr std::uint64_t repeat_every = 10;  // Every tenth seed runs twice and must give the same trace.

struct Options {
  std::uint64_t seeds = 100;
  std::uint64_t from = 1;
  SeedRun run;
  bool trace = false;
  bool minimise = false;
  const char* list = nullptr;
};

// A seed to run. For a seed from a list, `description` records the bug that it once found.
struct Job {
  SeedRun run;
  std::string description;
};

bool report(const Job& job, const Outcome& outcome, bool minimise) {
  for (const auto& text : outcome.violations) {
    std::printf("seed %llu: %s\n", static_cast<unsigned long long>(job.run.seed), text.c_str());
  }
  if (outcome.violations.empty()) return true;
  if (!job.description.empty()) std::printf("  earlier failure at this seed: %s\n", job.description.c_str());
  std::printf("  repeat with: %s\n", command_of(job.run).c_str());
  if (minimise) {
    const auto smaller = hansa::sim::minimise(job.run, hansa::sim::fails);
    std::printf("  minimised: %s\n", command_of(smaller).c_str());
  }
  return false;
}

bool read_number(const char* text, std::uint64_t& out) {
  return std::from_chars(text, text + std::strlen(text), out).ec == std::errc{};
}

bool read_workload(std::string_view name, hansa::sim::Workload& out) {
  for (const auto one :
       {Workload::node, Workload::cluster, Workload::oracle, Workload::memory, Workload::bucket, Workload::placement}) {
    if (to_string(one) != name) continue;
    out = one;
    return true;
  }
  return false;
}

bool disable_fault(std::string_view kind, SeedRun& run) {
  run.without.emplace(kind);
  return std::ranges::find(hansa::sim::fault_kinds, kind) != std::end(hansa::sim::fault_kinds);
}

// Reads lines of the form "node|cluster|oracle|memory|bucket|placement SEED [--without KIND]... DESCRIPTION". Lines
// that start with `#` are comments. Returns false if a line is malformed or the file has no seeds.
bool read_list(const char* path, std::vector<Job>& jobs) {
  std::ifstream file(path);
  std::string line;
  while (std::getline(file, line)) {
    if (line.empty() || line.starts_with('#')) continue;
    std::istringstream words(line);
    std::string kind;
    Job job;
    words >> kind >> job.run.seed >> std::ws;
    bool good = read_workload(kind, job.run.workload);
    while (good && words.peek() == '-') {
      std::string option;
      std::string fault;
      words >> option >> fault >> std::ws;
      good = option == "--without" && disable_fault(fault, job.run);
    }
    std::getline(words, job.description);
    if (!good || job.description.empty()) {
      std::fprintf(stderr, "hansa_sim: %s: expected WORKLOAD SEED [--without KIND]... DESCRIPTION, but got: %s\n", path,
                   line.c_str());
      return false;
    }
    jobs.push_back(std::move(job));
  }
  if (jobs.empty()) std::fprintf(stderr, "hansa_sim: %s contains no seeds or cannot be read\n", path);
  return !jobs.empty();
}

bool read_size(const char* text, std::size_t& out) {
  std::uint64_t number = 0;
  if (!read_number(text, number) || number == 0) return false;
  out = number;
  return true;
}

bool read_options(int argc, char** argv, Options& options) {
  for (int i = 1; i < argc; ++i) {
    const std::string option = argv[i];
    if (option == "--trace" || option == "--minimise" || option == "--busy") {
      options.run.busy = options.run.busy || option == "--busy";
      options.trace = options.trace || option == "--trace";
      options.minimise = options.minimise || option == "--minimise";
      continue;
    }
    if (option.starts_with("--") && read_workload(option.substr(2), options.run.workload)) continue;
    if (++i == argc) return false;
    const char* value = argv[i];
    bool good = true;
    if (option == "--list") {
      options.list = value;
    } else if (option == "--seeds") {
      good = read_number(value, options.seeds);
    } else if (option == "--from") {
      good = read_number(value, options.from);
    } else if (option == "--members") {
      good = read_size(value, options.run.members) && options.run.members <= hansa::sim::max_members;
    } else if (option == "--clients") {
      good = read_size(value, options.run.clients);
    } else if (option == "--operations") {
      good = read_size(value, options.run.operations);
    } else if (option == "--without") {
      good = disable_fault(value, options.run);
    } else {
      good = false;
    }
    if (!good) return false;
  }
  return true;
}

constexpr const char* usage =
    "usage: hansa_sim [--cluster | --oracle | --memory | --bucket | --placement] [--seeds N] [--from S]\n"
    "                 [--busy] [--trace] [--minimise] [--members N] [--clients N] [--operations N]\n"
    "                 [--without crashes|disks|corruption|churn|network|etcd|versions|restores|clones|bucket|\n"
    "                            leases|links]...\n"
    "       hansa_sim --list FILE [--trace] [--minimise]\n"
    "       hansa_sim --scale [--bucket] [--nodes N] [--seconds N] [--trace]\n";

}  // namespace

int main(int argc, char** argv) {
  if (argc > 1 && std::string_view(argv[1]) == "--scale") return hansa::sim::run_scale_command({argv + 2, argv + argc});
  Options options;
  if (!read_options(argc, argv, options)) {
    std::fputs(usage, stderr);
    return 2;
  }
  std::vector<Job> jobs;
  if (options.list != nullptr) {
    if (!read_list(options.list, jobs)) return 2;
    options.from = jobs.front().run.seed;
    options.seeds = jobs.size();
  }
  // Flush each line, so that earlier failures are reported even if a later seed aborts the process.
  std::setvbuf(stdout, nullptr, _IOLBF, 0);
  std::uint64_t failed = 0;
  Outcome total;
  for (std::uint64_t i = 0; i < options.seeds; ++i) {
    Job job{.run = options.run, .description = {}};
    job.run.seed = options.from + i;
    if (!jobs.empty()) job = jobs[i];
    Outcome outcome = run_seed(job.run, options.trace);
    if (job.run.seed % repeat_every == 0 && run_seed(job.run, false).trace != outcome.trace) {
      outcome.violations.emplace_back("the run is not deterministic: the same seed gave a different trace");
    }
    // A memory run takes minutes, so it is minimised only on request.
    const bool first = failed == 0 && job.run.workload != Workload::memory;
    if (!report(job, outcome, options.minimise || first)) ++failed;
    if (options.trace)
      std::printf("seed %llu: trace %016llx\n", static_cast<unsigned long long>(job.run.seed),
                  static_cast<unsigned long long>(outcome.trace));
    total.events += outcome.events;
    total.acknowledged += outcome.acknowledged;
    total.crashes += outcome.crashes;
    total.leased_reads += outcome.leased_reads;
    total.repeated_creates += outcome.repeated_creates;
    total.late_creates += outcome.late_creates;
    total.rollout_pulls += outcome.rollout_pulls;
    total.redirects += outcome.redirects;
    total.time += outcome.time;
  }
  if (total.repeated_creates > 0) {
    std::printf("%llu creates were repeated, and %llu copies arrived after their entry was trimmed\n",
                static_cast<unsigned long long>(total.repeated_creates),
                static_cast<unsigned long long>(total.late_creates));
  }
  if (total.rollout_pulls > 0) {
    std::printf("%llu pulls ran during rollouts, and followed %llu redirects\n",
                static_cast<unsigned long long>(total.rollout_pulls), static_cast<unsigned long long>(total.redirects));
  }
  const auto minutes = std::chrono::duration_cast<std::chrono::minutes>(total.time).count();
  std::printf(
      "%llu seeds from %llu: %llu failed; %lld virtual minutes, %llu events, %llu acknowledged %s, %llu crashes, "
      "%llu leased reads\n",
      static_cast<unsigned long long>(options.seeds), static_cast<unsigned long long>(options.from),
      static_cast<unsigned long long>(failed), static_cast<long long>(minutes),
      static_cast<unsigned long long>(total.events), static_cast<unsigned long long>(total.acknowledged),
      options.run.workload == Workload::oracle ? "requests" : "pushes", static_cast<unsigned long long>(total.crashes),
      static_cast<unsigned long long>(total.leased_reads));
  return failed == 0 ? 0 : 1;
}
