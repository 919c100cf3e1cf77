#include <fmt/core.h>
#include <hiredis/hiredis.h>

#include <charconv>
#include <string_view>
#include <utility>
#include <vector>

#include "base/bytes.h"
#include "base/io/wait.h"
#include "extensions/migrate/zot/remote_tables.h"

namespace hansa::importer::zot {
namespace {

constexpr int max_cluster_redirects = 4;
constexpr std::string_view fields_per_scan = "100";
constexpr std::size_t max_redis_reply_bytes = 256 * MiB;
constexpr std::size_t max_redis_reply_values = 20'000;

using RedisReply = std::unique_ptr<redisReply, decltype(&freeReplyObject)>;

std::string text_of(const redisReply& reply) {
  return reply.str == nullptr ? std::string() : std::string(reply.str, reply.len);
}

// While it exists, `reader` fails before it allocates arrays with more than max_redis_reply_values elements in all.
class ReplyValueLimit {
 public:
  explicit ReplyValueLimit(redisReader& reader) : reader_(reader), original_(reader.fn), counting_(*reader.fn) {
    // The type of `count` depends on the version of hiredis.
    counting_.createArray = [](const redisReadTask* task, auto count) -> void* {
      auto& self = *static_cast<ReplyValueLimit*>(task->privdata);
      self.values_ += static_cast<std::size_t>(count);
      return self.exceeded() ? nullptr : self.original_->createArray(task, count);
    };
    reader_.fn = &counting_;
    reader_.privdata = this;
  }
  ReplyValueLimit(const ReplyValueLimit&) = delete;
  ReplyValueLimit& operator=(const ReplyValueLimit&) = delete;
  ~ReplyValueLimit() {
    reader_.fn = original_;
    reader_.privdata = nullptr;
  }

  bool exceeded() const { return values_ > max_redis_reply_values; }

 private:
  redisReader& reader_;
  redisReplyObjectFunctions* original_;
  redisReplyObjectFunctions counting_;
  std::size_t values_ = 0;
};

// A blocking connection to one server.
class RedisConnection {
 public:
  static Result<RedisConnection> open(const std::string& address, const std::string& user,
                                      const std::string& password) {
    RedisConnection connection(address);
    const timeval limit{.tv_sec = redis_timeout.count(), .tv_usec = 0};
    if (address.starts_with('/')) {
      connection.context_.reset(redisConnectUnixWithTimeout(address.c_str(), limit));
    } else {
      const std::size_t colon = address.rfind(':');
      std::string host = address.substr(0, colon);
      if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
      int port = 6379;
      if (colon != std::string::npos) std::from_chars(&address[colon + 1], address.data() + address.size(), port);
      connection.context_.reset(redisConnectWithTimeout(host.empty() ? "localhost" : host.c_str(), port, limit));
    }
    if (!connection.context_) return connection.failure("out of memory");
    if (connection.context_->err != 0 || redisSetTimeout(connection.context_.get(), limit) != REDIS_OK) {
      return connection.failure(connection.context_->errstr);
    }
    if (password.empty()) return connection;
    using Arguments = std::vector<std::string>;
    HANSA_RETURN_IF_ERROR(
        connection.require(user.empty() ? Arguments{"AUTH", password} : Arguments{"AUTH", user, password}));
    return connection;
  }

  // Returns the reply, which may be an error reply. The connection must not be used after a failure.
  Result<RedisReply> send(const std::vector<std::string>& arguments) {
    std::vector<const char*> pointers;
    std::vector<std::size_t> sizes;
    for (const std::string& argument : arguments) {
      pointers.push_back(argument.data());
      sizes.push_back(argument.size());
    }
    int status = redisAppendCommandArgv(context_.get(), static_cast<int>(sizes.size()), pointers.data(), sizes.data());
    for (int done = 0; status == REDIS_OK && done == 0;) status = redisBufferWrite(context_.get(), &done);
    if (status != REDIS_OK) return failure(context_->errstr);
    return receive();
  }

  // Like send(), but fails on an error reply.
  Result<RedisReply> require(const std::vector<std::string>& arguments) {
    HANSA_TRY(RedisReply reply, send(arguments));
    if (reply->type == REDIS_REPLY_ERROR) return failure(arguments.front() + " failed: " + text_of(*reply));
    return reply;
  }

  Error failure(const std::string& what) const {
    return make_error(ErrorCode::unavailable, "Redis at " + address_ + ": " + what);
  }

 private:
  explicit RedisConnection(std::string address) : address_(std::move(address)) {}

  Result<RedisReply> receive() {
    ReplyValueLimit values(*context_->reader);
    for (std::size_t bytes = 0; bytes <= max_redis_reply_bytes;) {
      const std::size_t buffered = context_->reader->len;
      if (redisBufferRead(context_.get()) != REDIS_OK) return failure(context_->errstr);
      bytes += context_->reader->len - buffered;
      void* reply = nullptr;
      const int status = redisGetReplyFromReader(context_.get(), &reply);
      if (values.exceeded()) break;
      if (status != REDIS_OK) return failure(context_->errstr);
      if (reply != nullptr) return RedisReply(static_cast<redisReply*>(reply), freeReplyObject);
    }
    return failure(fmt::format("a reply exceeds the limit of {} MiB or {} values; check that this is zot's database",
                               max_redis_reply_bytes / MiB, max_redis_reply_values));
  }

  std::string address_;
  std::unique_ptr<redisContext, decltype(&redisFree)> context_{nullptr, redisFree};
};

class RedisHash final : public RecordSource {
 public:
  RedisHash(config::Redis settings, const std::string& table)
      : settings_(std::move(settings)), key_(settings_.key_prefix + ":" + table) {}

  std::string location() const override { return "the Redis hash " + key_; }

  io::Task<Result<std::vector<Record>>> next() override {
    // This pool is meant for calls that can hang on the network.
    return io::blocking(io::Pool::names, [this] { return next_fields(); });
  }

 private:
  Result<std::vector<Record>> next_fields() {
    if (!connection_) HANSA_RETURN_IF_ERROR(connect_to_any());
    std::vector<Record> records;
    while (records.empty() && !finished_) {
      HANSA_TRY(const RedisReply reply, scan());
      if (reply->type != REDIS_REPLY_ARRAY || reply->elements != 2 || reply->element[1]->type != REDIS_REPLY_ARRAY) {
        return connection_->failure("the reply to HSCAN is malformed");
      }
      cursor_ = text_of(*reply->element[0]);
      finished_ = cursor_ == "0";
      const redisReply& fields = *reply->element[1];
      for (std::size_t i = 0; i + 1 < fields.elements; i += 2) {
        records.push_back({text_of(*fields.element[i]), text_of(*fields.element[i + 1])});
      }
    }
    return records;
  }

  // A member of a Redis Cluster that does not own the key answers "MOVED <slot> <address>".
  Result<RedisReply> scan() {
    for (int redirects = 0;; ++redirects) {
      HANSA_TRY(RedisReply reply, connection_->send({"HSCAN", key_, cursor_, "COUNT", std::string(fields_per_scan)}));
      if (reply->type != REDIS_REPLY_ERROR) return reply;
      const std::string error = text_of(*reply);
      if (!error.starts_with("MOVED ") || redirects == max_cluster_redirects) {
        return connection_->failure("HSCAN failed: " + error);
      }
      HANSA_RETURN_IF_ERROR(connect(error.substr(error.rfind(' ') + 1)));
      cursor_ = "0";  // A cursor is valid on one server only.
    }
  }

  Result<void> connect_to_any() {
    if (settings_.tls) {
      return make_error(
          ErrorCode::unsupported,
          "Hansa cannot connect to Redis over TLS; point the setting at a local TLS tunnel for one start");
    }
    Result<void> connected = make_error(ErrorCode::invalid, "no address of Redis is configured");
    for (const std::string& address : settings_.addresses) {
      connected = settings_.master_name.empty() ? connect(address) : connect_to_master(address);
      if (connected) break;
    }
    return connected;
  }

  Result<void> connect_to_master(const std::string& address) {
    HANSA_TRY(auto sentinel, RedisConnection::open(address, settings_.sentinel_username, settings_.sentinel_password));
    HANSA_TRY(const RedisReply master,
              sentinel.require({"SENTINEL", "get-master-addr-by-name", settings_.master_name}));
    if (master->type != REDIS_REPLY_ARRAY || master->elements != 2) {
      return sentinel.failure("the sentinel knows no master named " + settings_.master_name);
    }
    return connect(text_of(*master->element[0]) + ":" + text_of(*master->element[1]));
  }

  Result<void> connect(const std::string& address) {
    HANSA_TRY(auto connection, RedisConnection::open(address, settings_.username, settings_.password));
    if (settings_.database != 0)
      HANSA_RETURN_IF_ERROR(connection.require({"SELECT", std::to_string(settings_.database)}));
    connection_ = std::make_unique<RedisConnection>(std::move(connection));
    return {};
  }

  const config::Redis settings_;
  const std::string key_;
  std::unique_ptr<RedisConnection> connection_;
  std::string cursor_ = "0";
  bool finished_ = false;
};

}  // namespace

std::unique_ptr<RecordSource> redis_hash(config::Redis settings, const std::string& table) {
  return std::make_unique<RedisHash>(std::move(settings), table);
}

}  // namespace hansa::importer::zot
