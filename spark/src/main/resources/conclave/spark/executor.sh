# SPDX-License-Identifier: Apache-2.0
# Starts an executor. This is the task's command, so the machines need Spark but not this jar. It must run in any POSIX
# shell. ExecutorEnvironment.java sets the SPARK_ variables, and the agent sets the others.
set -e

export SPARK_HOME="${SPARK_HOME:-/opt/spark}"
if [ ! -d "$SPARK_HOME/jars" ]; then
    echo "Spark is not installed in $SPARK_HOME: set spark.conclave.executor.home or spark.conclave.image" >&2
    exit 1
fi

java=java
[ ! -x "$SPARK_DRIVER_JAVA_HOME/bin/java" ] || java=$SPARK_DRIVER_JAVA_HOME/bin/java
[ -z "$JAVA_HOME" ] || java=$JAVA_HOME/bin/java
[ -z "$SPARK_EXECUTOR_LIBRARY_PATH" ] ||
    export LD_LIBRARY_PATH="$SPARK_EXECUTOR_LIBRARY_PATH${LD_LIBRARY_PATH:+:$LD_LIBRARY_PATH}"
classpath=${SPARK_EXECUTOR_CLASS_PATH:+$SPARK_EXECUTOR_CLASS_PATH:}${SPARK_CONF_DIR:-$SPARK_HOME/conf}
classpath="$classpath:$SPARK_HOME/jars/*${HADOOP_CONF_DIR:+:$HADOOP_CONF_DIR}"
classpath=$classpath${SPARK_DIST_CLASSPATH:+:$SPARK_DIST_CLASSPATH}

# Files and shuffle data go into the sandbox, which the agent accounts for and cleans up.
cd "$MESOS_SANDBOX"
export SPARK_LOCAL_DIRS="${SPARK_LOCAL_DIRS:-$MESOS_SANDBOX}"
printf %s "$SPARK_EXECUTOR_RESOURCES" >.spark-resources.json

# The JVM replaces the shell, so that it receives the stop signal. It listens on all addresses, because a container on
# the bridge network does not have the machine's address.
eval "set -- $SPARK_EXECUTOR_JAVA_OPTIONS"
exec "$java" -Dspark.blockManager.port="$PORT" "$@" -cp "$classpath" \
    org.apache.spark.executor.CoarseGrainedExecutorBackend \
    --driver-url "$SPARK_DRIVER_URL" --app-id "$SPARK_APPLICATION_ID" --executor-id "$CONCLAVE_BATCH" \
    --bind-address 0.0.0.0 --hostname "${MESOS_AGENT_ENDPOINT%:*}" \
    --cores "$SPARK_EXECUTOR_CORES" --resourcesFile .spark-resources.json
