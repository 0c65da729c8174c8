/**
 * The fraction by which a keyspace's time may run faster or slower than real time while it approaches the cluster's time, as after
 * a failover. Replicas keep this bound, and the holder of a lock relies on it.
 */
export const TIME_DRIFT_MAX = 0.1;
