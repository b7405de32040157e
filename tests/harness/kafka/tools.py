"""Layouts of the calls that only Kafka's tools make. See wire.py."""

from .wire import Api


def acl_apis(version):
    """DescribeAcls, CreateAcls and DeleteAcls."""
    entry = f"kind:i8 name:str {'pattern:i8' * (version > 0)} principal:str host:str operation:i8 permission:i8"
    entries, flexible = f"entries:{{{entry}}}", version >= 2
    return (Api(29, version, entry, "throttle:i32 error:i16 message:str resources:[i8]", flexible),
            Api(30, version, entries, "throttle:i32 results:{error:i16 message:str}", flexible),
            Api(31, version, entries, "throttle:i32 results:{error:i16 message:str matches:[i8]}", flexible))


def log_dirs_api(version):
    return Api(35, version, "topics:{name:str partitions:[i32]}", f"""
        throttle:i32 {"error:i16" * (version >= 3)} dirs:{{error:i16 path:str
        topics:{{name:str partitions:{{index:i32 size:i64 lag:i64 future:i8}}}}
        {"total:i64 usable:i64" * (version >= 4)}}}""", version >= 2)


EMPTY = "throttle:i32 error:i16 message:str entries:[i8]"
LIST_REASSIGNMENTS = Api(46, 0, "timeout_ms:i32 topics:{name:str partitions:[i32]}", EMPTY, True)
DESCRIBE_QUOTAS = [Api(48, n, "components:{entity:str match:i8 name:str=null} strict:i8", EMPTY, n > 0) for n in (0, 1)]
NEW_HEARTBEAT = [Api(68, n, f"""group:str member:str epoch:i32 instance:str=null rack:str=null timeout_ms:i32
                     topics:[str]=null {"pattern:str=null" * n} assignor:str=null owned:{{id:uuid partitions:[i32]}}""",
                     "throttle:i32 error:i16 message:str member:str epoch:i32 interval_ms:i32 assignment:i8", True)
                 for n in (0, 1)]
LIST_GROUPS_5 = Api(16, 5, "states:[str] types:[str]",
                    "throttle:i32 error:i16 groups:{id:str kind:str state:str type:str}", True)
