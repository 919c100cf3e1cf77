// Real DriverPorts for tests, with a private environment, a temporary directory and a clock that can be advanced.
#pragma once

#include <atomic>
#include <fstream>
#include <map>
#include <memory>
#include <string>
#include <utility>

#include "base/log.h"
#include "net/cloud/driver_ports.h"
#include "net/cloud/provider_settings.h"
#include "net/http/curl/testing/client_fixture.h"
#include "sim/ports/testing/harnesses.h"

namespace hansa::cloud::testing {

class AdvancingClock final : public io::Clock {
 public:
  void advance(io::Duration by) { offset_ = offset_.load() + by; }
  io::WallTime wall() const override { return real_->wall() + offset_.load(); }
  io::MonotonicTime monotonic() const override { return real_->monotonic() + offset_.load(); }
  io::BootTime boot() const override { return {real_->boot().since_boot + offset_.load()}; }

 private:
  const std::unique_ptr<io::Clock> real_ = io::asio::real_clock();
  std::atomic<io::Duration> offset_ = io::Duration::zero();
};

class TestPorts {
 public:
  DriverPorts ports() {
    return {.http = net.client(),
            .disk = files_.disk(),
            .clock = clock,
            .random = net.random(),
            .log = log_,
            .environment = [this](const std::string& name) {
              HANSA_ASSERT(name == "HOME" || find_setting(name) != nullptr, "provider_settings.h lists each variable");
              return environment.contains(name) ? environment.at(name) : std::string();
            }};
  }
  template <class T>
  T run(io::Task<T> task) {
    return net.run(std::move(task));
  }
  // Creates or replaces a temporary file and returns its path.
  std::string write_file(const std::string& name, const std::string& text) {
    const std::string path = files_.directory() + "/" + name;
    std::ofstream(path) << text;
    return path;
  }

  // No test may contact the metadata service of the machine that it runs on.
  std::map<std::string, std::string> environment = {{"AWS_EC2_METADATA_DISABLED", "true"}};
  AdvancingClock clock;
  http::curl::test::ClientFixture net;

 private:
  sim::RealHarness files_;
  NullLogger log_;
};

}  // namespace hansa::cloud::testing
