import { Action } from "@/ui/Action";

interface OfBroker {
  broker: string;
}

export const Drain = ({ broker }: OfBroker) => (
  <Action label="Drain" title={`Drain ${broker}`} route="POST /brokers/:broker/drain" args={() => ({ broker })}>
    <p>Moves all replicas of {broker} to other brokers. Shards keep taking records meanwhile.</p>
  </Action>
);

export const Undrain = ({ broker }: OfBroker) => (
  <Action label="Undrain" title={`Undrain ${broker}`} route="POST /brokers/:broker/undrain" args={() => ({ broker })}>
    <p>Lets {broker} hold replicas again.</p>
  </Action>
);

export const Replace = ({ broker }: OfBroker) => (
  <Action
    label="Replace"
    title={`Replace ${broker}`}
    route="POST /brokers/:broker/replace"
    args={() => ({ broker })}
    confirm={broker}
  >
    <p>Rebuilds the replicas of {broker} on other brokers. Do this only if it will not come back.</p>
  </Action>
);

export const Rebalance = () => (
  <Action label="Rebalance" route="POST /rebalance" args={() => ({})}>
    <p>Spreads replicas evenly over the brokers. Use it after adding a broker.</p>
  </Action>
);

export const StopRebalance = () => (
  <Action label="Stop rebalance" route="DELETE /rebalance" args={() => ({})}>
    <p>No further replicas are moved.</p>
  </Action>
);

export const BalanceLeaders = () => (
  <Action label="Balance leaders" route="POST /cluster/balance-leaders" args={() => ({})}>
    <p>Returns every shard to its preferred leader. Writes to a shard pause briefly while its leader moves.</p>
  </Action>
);

export const ConsentFailover = () => (
  <Action label="Confirm failover" route="POST /cluster/consent-failover" args={() => ({})}>
    <p>Many brokers went silent at once. Confirm that they are down, and not only cut off from the controllers.</p>
  </Action>
);
