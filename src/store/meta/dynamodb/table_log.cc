#include "store/meta/dynamodb/table_log.h"

#include <optional>
#include <utility>

#include "base/crypto/base64.h"
#include "base/io/wait.h"
#include "base/json.h"
#include "base/mutex.h"
#include "store/meta/dynamodb/table.h"

namespace hansa::meta::dynamodb {
namespace {

class TableLog final : public log::CommitLog {
 public:
  TableLog(std::unique_ptr<Client> client, Settings settings, std::string key_attribute, const std::string& cluster_id)
      : client_(std::move(client)),
        settings_(std::move(settings)),
        key_attribute_(std::move(key_attribute)),
        prefix_("_hansa/" + cluster_id + "/") {}

  std::string location() const override { return "dynamodb://" + settings_.table + "/" + prefix_; }

  io::Task<Result<std::optional<std::string>>> get(log::ItemName name) override {
    HANSA_CO_TRY(const std::string attribute, co_await key_attribute());
    Json input = {{"TableName", settings_.table}, {"Key", key_of(attribute, name)}, {"ConsistentRead", true}};
    auto output = co_await client_->call("GetItem", std::move(input));
    if (!output) co_return table_error(std::move(output).error(), settings_);
    if (!output->contains("Item")) co_return std::nullopt;
    const auto& encoded = json_member(json_member(output->at("Item"), value_attribute), "B");
    auto value = encoded.is_string() ? crypto::base64_decode(encoded.get_ref<const std::string&>()) : std::nullopt;
    if (!value) {
      co_return make_error(ErrorCode::corrupt, location() + to_string(name) + " has no binary attribute " +
                                                   value_attribute + "; another program has changed the item");
    }
    co_return value;
  }

  io::Task<Result<void>> create(log::ItemName name, io::SharedBytes value) override {
    HANSA_CO_TRY(const std::string attribute, co_await key_attribute());
    Json input = {{"TableName", settings_.table},
                  {"Item", key_of(attribute, name)},
                  {"ConditionExpression", "attribute_not_exists(#key)"}};
    input["ExpressionAttributeNames"]["#key"] = attribute;
    input["Item"][value_attribute]["B"] = crypto::base64_encode(*value);
    auto output = co_await client_->call_once("PutItem", std::move(input));
    if (output) co_return {};
    if (output.error().code != ErrorCode::precondition) co_return table_error(std::move(output).error(), settings_);
    co_return make_error(ErrorCode::exists, location() + to_string(name) + " exists");
  }

  io::Task<Result<void>> remove(log::ItemName name) override {
    HANSA_CO_TRY(const std::string attribute, co_await key_attribute());
    Json input = {{"TableName", settings_.table}, {"Key", key_of(attribute, name)}};
    auto output = co_await client_->call("DeleteItem", std::move(input));
    if (!output) co_return table_error(std::move(output).error(), settings_);
    co_return {};
  }

 private:
  io::Task<Result<std::string>> key_attribute() {
    {
      const MutexLock guard(mutex_);
      if (!key_attribute_.empty()) co_return key_attribute_;
    }
    HANSA_CO_TRY(std::string found, co_await prepare_table(*client_, settings_, MissingTable::fail));
    const MutexLock guard(mutex_);
    key_attribute_ = found;
    co_return found;
  }

  Json key_of(const std::string& attribute, log::ItemName name) const {
    Json key;
    key[attribute]["S"] = prefix_ + to_string(name);
    return key;
  }

  const std::unique_ptr<Client> client_;
  const Settings settings_;
  Mutex mutex_;
  std::string key_attribute_ HANSA_GUARDED_BY(mutex_);  // Empty until the table has been checked.
  const std::string prefix_;
};

}  // namespace

io::Task<Result<std::unique_ptr<log::CommitLog>>> open(cloud::DriverPorts ports, Settings settings,
                                                       std::string cluster_id, MissingTable missing) {
  auto open_client = [&] { return Client::open(ports, settings); };
  HANSA_CO_TRY(auto client, co_await io::blocking(io::Pool::disk, open_client));
  std::string key_attribute;
  if (missing != MissingTable::fail_later) {
    HANSA_CO_TRY(key_attribute, co_await prepare_table(*client, settings, missing));
  }
  co_return std::make_unique<TableLog>(std::move(client), std::move(settings), std::move(key_attribute), cluster_id);
}

}  // namespace hansa::meta::dynamodb
