// Runs the tracker's code against a fluid model of links, in the setting for which Kraken has published its times. The
// model has no disks, packets or processors.
#include <fmt/core.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>

#include "store/blob/chain/receiver_list.h"

namespace hansa::chain::link_model_test {
namespace {

using namespace std::chrono_literals;

constexpr int machines = 2600;
constexpr int layers = 2;
constexpr int origin_machine = machines;
constexpr double layer_size = 1.5e9;
constexpr double link_rate = 300e6;  // Bytes per second in each direction.
// Bytes advance one hop in each step. A report and its reply take two steps.
constexpr io::Duration step = 500us;
constexpr double bytes_per_step = link_rate / (1s / step);
constexpr int steps_per_report = report_interval / step;
constexpr int steps_for_arrivals = 100ms / step;

struct Download {
  int source = -1;
  int resumes_at = 0;  // The step at which bytes arrive from a new source.
  double received = 0;
  double before = 0;  // In the previous step.
};

class Model {
 public:
  // Returns false when all machines have the image.
  bool advance(int now) {
    for (int layer = 0; layer < layers; ++layer) {
      // The layers reach their trackers in different orders.
      for (int slot = now % steps_per_report; slot < machines && now % steps_per_report < steps_for_arrivals;
           slot += steps_for_arrivals) {
        report(layer, layer == 0 ? slot : slot * 7 % machines, now);
      }
    }
    for (int machine = 0; machine < machines; ++machine) {
      for (int layer = 0; layer < layers; ++layer)
        downloads_[layer][machine].before = downloads_[layer][machine].received;
    }
    for (int machine = 0; machine < machines; ++machine) {
      for (int layer = 0; layer < layers; ++layer) transfer(layer, machine, now);
    }
    return seconds.size() < machines;
  }

  std::vector<double> seconds;  // Of the machines that have finished, in order.
  double sent[machines + 1] = {};

 private:
  void report(int layer, int machine, int now) {
    Download& download = downloads_[layer][machine];
    Report report{.size = static_cast<std::uint64_t>(layer_size),
                  .received = static_cast<std::uint64_t>(download.received),
                  .complete = download.received == layer_size};
    if (download.source >= 0) report.source = download.source == origin_machine ? "" : std::to_string(download.source);
    const Reply reply = lists_[layer].answer(std::to_string(machine), report, {now * step}).value();
    if (!reply.source || reply.source == report.source) return;
    if (download.source >= 0) count_stream(download.source, machine, -1);
    download.source = *reply.source == origin ? origin_machine : std::stoi(*reply.source);
    download.resumes_at = now + 4;
    count_stream(download.source, machine, 1);
  }
  void count_stream(int from, int to, int change) {
    outgoing_[from] += change;
    incoming_[to] += change;
  }
  // The streams of a link get equal shares.
  void transfer(int layer, int machine, int now) {
    Download& download = downloads_[layer][machine];
    const int source = download.source;
    if (source < 0 || now < download.resumes_at || download.received == layer_size) return;
    const double available = source == origin_machine ? layer_size : downloads_[layer][source].before;
    const int streams = outgoing_[source] > incoming_[machine] ? outgoing_[source] : incoming_[machine];
    double next = download.received + bytes_per_step / streams;
    if (next > available) next = available;
    if (next <= download.received) return;
    sent[source] += next - download.received;
    download.received = next;
    if (next < layer_size) return;
    count_stream(source, machine, -1);
    if (incoming_[machine] == 0) seconds.push_back(std::chrono::duration<double>(now * step).count());
  }

  ReceiverList lists_[layers];
  Download downloads_[layers][machines];
  int outgoing_[machines + 1] = {};
  int incoming_[machines] = {};
};

TEST(LinkModel, ThousandsOfMachinesNeedLittleMoreThanOne) {
  const auto model = std::make_unique<Model>();
  for (int now = 0; model->advance(now); ++now) ASSERT_LT(now * step, 60s);
  const double image = layers * layer_size;
  const double median = model->seconds[machines / 2] / (image / link_rate);
  const double p999 = model->seconds[machines * 999 / 1000] / (image / link_rate);
  const double busiest = *std::max_element(model->sent, model->sent + machines) / image;
  fmt::print("simulated: median {:.2f}, p99.9 {:.2f}, origin {:.2f}, busiest machine {:.2f}\n", median, p999,
             model->sent[origin_machine] / image, busiest);
  EXPECT_LE(median, 1.1);
  EXPECT_LE(p999, 1.5);
  EXPECT_LE(model->sent[origin_machine] / image, 1.1);
  EXPECT_LE(busiest, 1.3);
}

}  // namespace
}  // namespace hansa::chain::link_model_test
