#include "host/server/log.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/resource.h>
#include <sys/stat.h>

#include <csignal>
#include <filesystem>
#include <fstream>
#include <nlohmann/json.hpp>
#include <thread>

#include "sim/ports/clock.h"
#include "sim/ports/world.h"

namespace hansa::server::log_test {
namespace {

class Log : public testing::Test {
 protected:
  void SetUp() override {
    directory = testing::TempDir() + "hansa-log-" + testing::UnitTest::GetInstance()->current_test_info()->name();
    std::filesystem::remove_all(directory);
    std::filesystem::create_directories(directory);
  }
  void TearDown() override { std::filesystem::remove_all(directory); }

  std::vector<std::string> lines(const std::string& name) const {
    std::ifstream file(directory + "/" + name);
    std::vector<std::string> out;
    for (std::string line; std::getline(file, line);) out.push_back(line);
    return out;
  }

  sim::World world;
  sim::SimClock clock{world, "node"};
  std::string directory;
};

TEST_F(Log, WritesJsonLinesInZotFormat) {
  auto log = *ServerLog::open(clock, {.level = LogLevel::info, .file = directory + "/log", .text = false});
  log->debug("not shown");
  log->warn("a \"quoted\"\nmessage",
            {{"text", std::string("b\xFFz")}, {"number", 7}, {"flag", true}, {"ratio", 0.5}, {"path", "/v2/"}});
  const auto written = lines("log");
  ASSERT_EQ(written.size(), 1U);
  const auto json = nlohmann::json::parse(written[0]);
  EXPECT_EQ(json["level"], "warn");
  EXPECT_EQ(json["message"], "a \"quoted\"\nmessage");
  EXPECT_EQ(json["text"], "b\xEF\xBF\xBDz");
  EXPECT_EQ(json["number"], 7);
  EXPECT_EQ(json["flag"], true);
  EXPECT_EQ(json["ratio"], 0.5);
  EXPECT_EQ(json["path"], "/v2/");
  EXPECT_TRUE(json["goroutine"].is_number_integer());
  EXPECT_THAT(json["caller"].get<std::string>(), testing::StartsWith("src/host/server/log_test.cc:"));
  EXPECT_THAT(json["time"].get<std::string>(), testing::EndsWith("Z"));
  struct stat info{};
  ASSERT_EQ(::stat((directory + "/log").c_str(), &info), 0);
  EXPECT_EQ(info.st_mode & 0777U, 0600U);
}

TEST_F(Log, FormatsTimeAsRfc3339WithNanoseconds) {
  const io::WallTime time(std::chrono::nanoseconds(1'786'000'000'123'456'789));
  EXPECT_EQ(format_time(time), "2026-08-06T07:06:40.123456789Z");
  EXPECT_EQ(format_time(time + std::chrono::nanoseconds(876'543'218)), "2026-08-06T07:06:41.000000007Z");
}

TEST_F(Log, WritesReadableText) {
  auto log = *ServerLog::open(clock, {.level = LogLevel::info, .file = directory + "/log", .text = true});
  log->info("serving", {{"root", "/a b"}, {"port", 5000}});
  EXPECT_THAT(lines("log").at(0), testing::HasSubstr("INFO  serving  root=\"/a b\"  port=5000"));
}

TEST_F(Log, EscapesTerminalControlCharacters) {
  // C0 and C1 escapes, line breaks and a right-to-left override.
  const std::string evil = "\x1B[2J\xC2\x9B[31m\x7F\r\n\xE2\x80\xAE\xFF";
  for (const bool text : {true, false}) {
    auto log = *ServerLog::open(clock, {.level = LogLevel::info, .file = directory + "/log", .text = text});
    log->info("HTTP API", {{"path", evil}});
  }
  const auto written = lines("log");
  ASSERT_EQ(written.size(), 2U);
  for (const auto& line : written) EXPECT_TRUE(std::ranges::all_of(line, [](char c) { return c >= 0x20 && c < 0x7F; }));
  EXPECT_EQ(nlohmann::json::parse(written[1])["path"], evil.substr(0, evil.size() - 1) + "\xEF\xBF\xBD");
}

TEST_F(Log, ChangesLevelAndReopensRotatedFile) {
  auto log = *ServerLog::open(clock, {.level = LogLevel::error, .file = directory + "/log", .text = false});
  log->info("one");
  log->set_level(LogLevel::info);
  log->info("two");
  std::filesystem::rename(directory + "/log", directory + "/old");
  ASSERT_TRUE(log->reopen());
  log->info("three");
  EXPECT_EQ(lines("old").size(), 1U);
  EXPECT_EQ(lines("log").size(), 1U);
}

TEST_F(Log, EscapesQuotesAndBackslashes) {
  auto log = *ServerLog::open(clock, {.level = LogLevel::info, .file = directory + "/new/log", .text = false});
  const std::string text = R"("a\"\\b\)";
  log->info("text", {{"text", text}});
  EXPECT_EQ(nlohmann::json::parse(lines("new/log").at(0))["text"], text);
}

TEST_F(Log, OtherLinesAndRotationWriteTheBatchFirst) {
  auto log = *ServerLog::open(clock, {.level = LogLevel::info, .file = directory + "/log", .text = true});
  log->batched().info("one");
  log->info("two");
  log->batched().info("three");
  log->batched().warn("four");
  using testing::EndsWith;
  EXPECT_THAT(lines("log"),
              testing::ElementsAre(EndsWith("one"), EndsWith("two"), EndsWith("three"), EndsWith("four")));
  log->batched().info("five");
  std::filesystem::rename(directory + "/log", directory + "/old");
  ASSERT_TRUE(log->reopen());
  EXPECT_EQ(lines("old").size(), 5U);
}

TEST_F(Log, BatchesKeepEveryLineOfEveryThreadInOrderWhenTheReaderIsSlow) {
  constexpr std::size_t threads = 4;
  constexpr std::size_t each = 1000;
  ASSERT_EQ(::mkfifo((directory + "/pipe").c_str(), 0600), 0);
  std::vector<std::size_t> next(threads);
  std::jthread reader([&] {
    std::ifstream pipe(directory + "/pipe");
    for (std::string line; std::getline(pipe, line);) {
      const auto json = nlohmann::json::parse(line);
      EXPECT_EQ(json["number"], next.at(json["writer"])++);
    }
  });
  {
    auto log = *ServerLog::open(clock, {.level = LogLevel::info, .file = directory + "/pipe", .text = false});
    std::vector<std::jthread> writers;
    for (std::size_t writer = 0; writer < threads; ++writer) {
      writers.emplace_back([&log, writer] {
        for (std::size_t n = 0; n < each; ++n) log->batched().info("line", {{"writer", writer}, {"number", n}});
      });
    }
  }
  reader.join();
  EXPECT_THAT(next, testing::Each(each));
}

TEST_F(Log, ReportsRefusedLinesWhenTheFileAcceptsLinesAgain) {
  auto log = *ServerLog::open(clock, {.level = LogLevel::info, .file = directory + "/log", .text = false});
  log->info("before");
  rlimit usual{};
  ASSERT_EQ(::getrlimit(RLIMIT_FSIZE, &usual), 0);
  const rlimit full{.rlim_cur = std::filesystem::file_size(directory + "/log") + 10, .rlim_max = usual.rlim_max};
  const auto handler = std::signal(SIGXFSZ, SIG_IGN);
  ASSERT_EQ(::setrlimit(RLIMIT_FSIZE, &full), 0);
  log->batched().info("cut short");
  log->info("refused");
  log->info("refused too");
  ASSERT_EQ(::setrlimit(RLIMIT_FSIZE, &usual), 0);
  std::signal(SIGXFSZ, handler);
  log->info("after");
  const auto written = lines("log");
  ASSERT_EQ(written.size(), 4U);
  EXPECT_EQ(written[1].size(), 10U);
  EXPECT_EQ(nlohmann::json::parse(written[2])["message"], "after");
  EXPECT_EQ(nlohmann::json::parse(written[3])["count"], 3);
}

TEST_F(Log, OpenErrorNamesTheFile) {
  std::ofstream(directory + "/file") << "not a directory";
  const auto log = ServerLog::open(clock, {.level = LogLevel::info, .file = directory + "/file/log", .text = false});
  ASSERT_FALSE(log);
  EXPECT_THAT(log.error().message, testing::HasSubstr(directory + "/file/log"));
}

}  // namespace
}  // namespace hansa::server::log_test
