# frozen_string_literal: true

# Two bidders bid on ten items. Usage: ruby producer.rb BROKERS TOPIC BIDS_EACH
require "json"
require "kafka"

brokers, topic, bids_each = ARGV
$stdout.sync = true

bidders = %w[producer_1 producer_2].map do |name|
  Thread.new do
    kafka = Kafka.new(brokers.split(","), client_id: name)
    1.upto(Integer(bids_each)) do |round|
      item = rand(1..10)
      bid = JSON.generate(bid_amount: item * round, producer_id: name)
      kafka.deliver_message(bid, key: item.to_s, topic: topic)
      print "Ruby sent item #{item}: #{bid}\n"
    end
    kafka.close
  end
end
bidders.each(&:join)
